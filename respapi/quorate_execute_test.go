package respapi_test

import (
	"bytes"
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// frameOf returns QUORATE EXECUTE of calls.
func frameOf(calls ...quorate.Call) []byte {
	return callBytes("QUORATE", "EXECUTE", "5000", string(entry.AppendCalls(nil, calls)))
}

func args(list ...string) (all [][]byte) {
	for _, arg := range list {
		all = append(all, []byte(arg))
	}
	return all
}

func TestQuorateExecute_RunsTogetherRepliesInOrder(t *testing.T) {
	on := inmem.New(notes)
	_, address := mustServe(t, respapi.Config{Executor: on})
	c := mustDial(t, address)
	get := bridge.Wire{Name: "TAKE", Args: args("n")}.Call()
	inc := bridge.Wire{Name: "INC", Args: args("n"), ID: "i"}.Call()
	var packet []byte
	for _, frame := range [][]byte{
		frameOf(inc, inc), frameOf(inc, get), callBytes("QUORATE", "EXECUTE", "1", "\xff"), frameOf(inc), callBytes("PING"), frameOf(get),
	} {
		packet = append(packet, frame...)
	}
	if _, err := c.Write(packet); err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"1 2", "3 3", "-ERR invalid calls: the data is truncated", "4", "+PONG", "4"} {
		v := c.read()
		if v.Kind() != resp.Bulk {
			if show(v) != want {
				t.Errorf("answer %d is %s, want %s", i, show(v), want)
			}
			continue
		}
		replies, err := entry.ReadReplies([]byte(v.Text()))
		if err != nil {
			t.Fatal(err)
		}
		var got []string
		for _, reply := range replies {
			got = append(got, reply.Value.String())
		}
		if strings.ReplaceAll(strings.Join(got, " "), `"`, "") != want {
			t.Errorf("answer %d is %v, want %s", i, got, want)
		}
	}
	if on.Calls[0].ID != "i" {
		t.Errorf("the id is lost: %+v", on.Calls[0])
	}
}

func TestQuorateExecute_Invalid(t *testing.T) {
	on := inmem.New(notes)
	_, address := mustServe(t, respapi.Config{Executor: on})
	c := mustDial(t, address)
	good := string(entry.AppendCalls(nil, []quorate.Call{bridge.Wire{Name: "INC", Args: args("n")}.Call()}))
	for _, tt := range []struct{ timeout, calls, want string }{
		{"0", good, "-ERR the timeout must be a number of milliseconds from 1 to 60000"},
		{"60001", good, "-ERR the timeout must be a number of milliseconds from 1 to 60000"},
		{"x", good, "-ERR the timeout must be a number of milliseconds from 1 to 60000"},
		{"5", good + "x", "-ERR 1 trailing bytes after the calls"},
		{"5", good[:len(good)-1], "-ERR invalid calls: the data is truncated"},
		{"5", "", "-ERR invalid calls: the data is truncated"},
	} {
		c.call("QUORATE", "EXECUTE", tt.timeout, tt.calls)
		if got := show(c.read()); got != tt.want {
			t.Errorf("%s %q: answered %s, want %s", tt.timeout, tt.calls, got, tt.want)
		}
	}
	if len(on.Calls) != 0 {
		t.Errorf("%d calls were run", len(on.Calls))
	}
	c.mustAnswer("QUORATE FOO", "-ERR unknown subcommand 'FOO'. Try QUORATE HELP.")
}

// The client of v0.1.0 begins with a frame without calls. None of its calls may run, even if it sends them at once.
func TestQuorateExecute_NoCalls_EndsTheConnection(t *testing.T) {
	on := inmem.New(notes)
	_, address := mustServe(t, respapi.Config{Executor: on})
	c := mustDial(t, address)
	if _, err := c.Write(append(frameOf(), frameOf(bridge.Wire{Name: "INC", Args: args("n")}.Call())...)); err != nil {
		t.Fatal(err)
	}
	if got := show(c.read()); !strings.HasPrefix(got, "-ERR ") || !strings.HasSuffix(got, "upgrade the client") {
		t.Errorf("the answer is %s", got)
	}
	c.mustEnd()
	if len(on.Calls) != 0 {
		t.Errorf("%d calls were run", len(on.Calls))
	}
}

func TestQuorateExecute_LargestCall(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	c := mustDial(t, address)
	value := strings.Repeat("v", quorate.ArgsBytesMax-1)
	if _, err := c.Write(frameOf(bridge.Wire{Name: "PUT", Args: args("k", value)}.Call())); err != nil {
		t.Fatal(err)
	}
	replies, err := entry.ReadReplies([]byte(c.read().Text()))
	if err != nil || len(replies) != 1 || replies[0].Value.Text() != value {
		t.Fatalf("%d replies, %v", len(replies), err)
	}
	// The same as a command of Redis.
	c.call("SET", "k", value)
	if got := show(c.read()); got != "+OK" {
		t.Fatal(got)
	}
	c.call("SET", "k", strings.Repeat("v", quorate.ArgsBytesMax+1))
	if got := show(c.read()); got != "-ERR an argument has 1048577 bytes, and the limit is 1048576"+core.SizeAdvice {
		t.Fatal(got)
	}
}

// readFrame returns the next reply to a frame.
func (c *talker) readFrame() []quorate.Reply {
	c.t.Helper()
	v := c.read()
	if v.Kind() != resp.Bulk {
		c.t.Fatalf("a frame is answered %s", show(v))
	}
	replies, err := entry.ReadReplies([]byte(v.Text()))
	if err != nil {
		c.t.Fatal(err)
	}
	return replies
}

// aged returns a query that tolerates an age.
func aged(age time.Duration) quorate.Call {
	return bridge.Wire{Name: "TAKE", Args: args("n"), StaleMax: age}.Call()
}

func TestQuorateExecute_StaleBesideExactRead(t *testing.T) {
	on := leaderless()
	_, address := mustServe(t, respapi.Config{Executor: on})
	c := mustDial(t, address)
	inc := bridge.Wire{Name: "INC", Args: args("n")}.Call()
	unknown := quorate.Call{Name: "WHAT"}
	frames := []struct {
		calls []quorate.Call
		want  quorate.Code
	}{
		{[]quorate.Call{aged(time.Second)}, quorate.CodeNotFound},
		{[]quorate.Call{aged(0)}, quorate.CodeUnavailable},
		{[]quorate.Call{aged(time.Second), aged(time.Second)}, quorate.CodeNotFound},
		{[]quorate.Call{inc, inc, inc}, quorate.CodeUnavailable},
		{[]quorate.Call{unknown}, quorate.CodeUnavailable},
		{[]quorate.Call{aged(time.Millisecond)}, quorate.CodeNotFound},
	}
	var packet []byte
	for _, frame := range frames {
		packet = append(packet, frameOf(frame.calls...)...)
	}
	if _, err := c.Write(packet); err != nil {
		t.Fatal(err)
	}
	for i, frame := range frames {
		for _, reply := range c.readFrame() {
			if code := quorate.CodeOf(reply.Err); code != frame.want {
				t.Errorf("frame %d is answered %s, want %s", i, code, frame.want)
			}
		}
	}
	shapes := on.shapes(t)
	slices.Sort(shapes) // they go down at the same time
	if got := fmt.Sprint(shapes); got != "[1 of 1ms 2 of 0s 3 of 0s 3 of 1s]" {
		t.Errorf("it went down as %s", got)
	}
}

func TestQuorateExecute_AgeIsTheLeastOfItsReads(t *testing.T) {
	on := &asked{on: inmem.New(notes)}
	_, address := mustServe(t, respapi.Config{Executor: on})
	c := mustDial(t, address)
	inc := bridge.Wire{Name: "INC", Args: args("n")}.Call()
	var packet []byte
	for _, calls := range [][]quorate.Call{
		{aged(time.Second), aged(time.Minute)}, {aged(time.Second)}, // the least
		{aged(time.Minute), aged(0)}, {aged(0)},
		{aged(time.Minute), inc}, {inc}, // reads beside a write run with it
	} {
		packet = append(packet, frameOf(calls...)...)
	}
	if _, err := c.Write(packet); err != nil {
		t.Fatal(err)
	}
	for range 6 {
		c.readFrame()
	}
	var sizes []int
	for _, calls := range on.slices {
		sizes = append(sizes, len(calls))
	}
	if fmt.Sprint(sizes) != "[3 3 3]" {
		t.Errorf("it went down in slices of %v, want [3 3 3]", sizes)
	}
}

func TestQuorateExecute_BoundsConcurrentGroups(t *testing.T) {
	// Each Execute takes a second of virtual time.
	state := inmem.New(notes)
	on := &asked{on: inmem.Func(func(ctx context.Context, calls []quorate.Call) []quorate.Reply {
		time.Sleep(time.Second)
		return state.Execute(ctx, calls)
	})}
	bubble(t, respapi.Config{Executor: on}, func(t *testing.T, _ *respapi.Server, listener *testkit.PipeListener) {
		c := newTalker(t, listener.Dial(t))
		var packet []byte
		for i := range 16 {
			packet = append(packet, frameOf(aged(time.Duration(i)))...)
		}
		began := time.Now()
		if _, err := c.Write(packet); err != nil {
			t.Fatal(err)
		}
		for range 16 {
			c.readFrame()
		}
		if took := time.Since(began); len(on.shapes(t)) != 16 || on.most != 4 || took != 4*time.Second {
			t.Errorf("%d slices, %d at once, take %v, want 16, 4 and 4s", len(on.slices), on.most, took)
		}
	})
}

func TestQuorateExecute_BatchSize_LargeReplies(t *testing.T) {
	testkit.Long(t)
	on := &asked{on: inmem.New(notes)}
	_, address := mustServe(t, respapi.Config{Executor: on})
	c := mustDial(t, address)
	c.call("SET", "large", strings.Repeat("x", 5<<10))
	c.read()
	for _, tt := range []struct {
		key         string
		least, most int
	}{{"large", 1, 64}, {"small", 256, 16 << 10}, {"large", 1, 64}} {
		on.slices = nil
		frame := frameOf(slices.Repeat([]quorate.Call{bridge.Wire{Name: "TAKE", Args: args(tt.key)}.Call()}, 8)...)
		for range 2 {
			if _, err := c.Write(bytes.Repeat(frame, 256)); err != nil {
				t.Fatal(err)
			}
			for range 256 {
				if n := len(c.readFrame()); n != 8 {
					t.Fatalf("%d replies", n)
				}
			}
		}
		largest := 0
		for i, calls := range on.slices {
			if i > 0 || tt.key == "small" { // the first one is as the answers before it allow
				largest = max(largest, len(calls))
			}
		}
		// A pipeline may arrive in fragments, so that few of them are complete.
		if largest < tt.least || largest > tt.most {
			t.Errorf("%s: the largest of %d slices has %d calls, want %d to %d", tt.key, len(on.slices), largest, tt.least, tt.most)
		}
	}
}

func TestQuorateExecute_BatchSize_LargeFrame(t *testing.T) {
	on := &asked{on: inmem.New(notes)}
	_, address := mustServe(t, respapi.Config{Executor: on})
	c := mustDial(t, address)
	of := func(calls int) []byte {
		return frameOf(slices.Repeat([]quorate.Call{bridge.Wire{Name: "TAKE", Args: args("small")}.Call()}, calls)...)
	}
	refused := callBytes("QUORATE", "EXECUTE", "5000", "\xff") // it has no calls
	for _, packet := range [][]byte{
		slices.Concat(of(1), of(100), of(1)),   // at first a portion is 64 calls
		refused,                                // says nothing of how large answers are
		slices.Concat(of(50), refused, of(50)), // now it is 200
	} {
		if _, err := c.Write(packet); err != nil {
			t.Fatal(err)
		}
		errors := 0
		for range bytes.Count(packet, []byte("EXECUTE")) {
			if c.read().IsError() {
				errors++
			}
		}
		if want := bytes.Count(packet, refused); errors != want {
			t.Errorf("%d frames were refused, want %d", errors, want)
		}
	}
	if got := fmt.Sprint(on.shapes(t)); got != "[1 of 0s 100 of 0s 1 of 0s 100 of 0s]" {
		t.Errorf("it went down as %s", got)
	}
}

func TestQuorateExecute_BoundsReply(t *testing.T) {
	testkit.Long(t)
	const (
		most    = 48 << 20
		lost    = 128 // at most, for each
		refused = 60  // by the executor, which did not try it
	)
	whole := values.Bytes(strings.Repeat("x", 1<<20))
	for _, tt := range []struct {
		name    string
		call    quorate.Call
		calls   int
		fits    int
		outcome bool
	}{
		{"what fits", bridge.Wire{Name: "TAKE", Args: args("n")}.Call(), 47, 47, false},
		{"queries", bridge.Wire{Name: "TAKE", Args: args("n")}.Call(), 80, 47, false},
		{"commands", bridge.Wire{Name: "INC", Args: args("n")}.Call(), 80, 47, true},
	} {
		on := inmem.Func(func(_ context.Context, calls []quorate.Call) []quorate.Reply {
			replies := make([]quorate.Reply, len(calls))
			for i := range replies {
				replies[i] = quorate.Reply{Value: whole, Revision: uint64(i + 1)}
				if i == refused {
					replies[i] = quorate.Reply{Err: quorate.Errorf(quorate.CodeOverloaded, "not tried"), Revision: uint64(i + 1)}
				}
			}
			return replies
		})
		_, address := mustServe(t, respapi.Config{Executor: on})
		c := mustDial(t, address)
		frame := frameOf(slices.Repeat([]quorate.Call{tt.call}, tt.calls)...)
		// The frames after it are answered completely.
		if _, err := c.Write(slices.Concat(frame, frameOf(tt.call))); err != nil {
			t.Fatal(err)
		}
		v := c.read()
		if len(v.Text()) > most {
			t.Errorf("%s: the answer has %d bytes", tt.name, len(v.Text()))
		}
		replies, err := entry.ReadReplies([]byte(v.Text()))
		if err != nil || len(replies) != tt.calls {
			t.Fatalf("%s: %d replies, %v", tt.name, len(replies), err)
		}
		for i, reply := range replies {
			if reply.Revision != uint64(i+1) {
				t.Errorf("%s: reply %d has index %d", tt.name, i, reply.Revision)
			}
			if i == refused {
				if quorate.CodeOf(reply.Err) != quorate.CodeOverloaded || quorate.OutcomeUnknown(reply.Err) {
					t.Errorf("%s: a call that was not executed is answered %v, outcome unknown: %v", tt.name, reply.Err, quorate.OutcomeUnknown(reply.Err))
				}
				continue
			}
			if i < tt.fits {
				if !reply.Value.Equal(whole) {
					t.Errorf("%s: reply %d is %v", tt.name, i, reply.Err)
				}
				continue
			}
			if quorate.CodeOf(reply.Err) != quorate.CodeTooLarge || quorate.OutcomeUnknown(reply.Err) != tt.outcome {
				t.Errorf("%s: reply %d is lost with %v, outcome unknown: %v", tt.name, i, reply.Err, quorate.OutcomeUnknown(reply.Err))
			}
			if size := len(entry.AppendReply(nil, reply)); size > lost {
				t.Errorf("%s: a lost reply has %d bytes", tt.name, size)
			}
		}
		if replies := c.readFrame(); len(replies) != 1 || !replies[0].Value.Equal(whole) {
			t.Errorf("%s: the frame after it is answered %d replies", tt.name, len(replies))
		}
	}
}

// TestQuorateExecute_BoundsReply_Exactly exceeds the limit only by the count at the start.
func TestQuorateExecute_BoundsReply_Exactly(t *testing.T) {
	testkit.Long(t)
	const most = 48 << 20
	for _, over := range []int{0, 1} {
		var size int
		on := inmem.Func(func(_ context.Context, calls []quorate.Call) []quorate.Reply {
			replies := make([]quorate.Reply, len(calls))
			half := strings.Repeat("x", most/2)
			replies[0].Value = values.Bytes(half)
			replies[1].Value = values.Bytes(half[:most/2-64])
			rest := most - len(entry.AppendReplies(nil, replies))
			replies[1].Value = values.Bytes(half[:most/2-64+rest+over])
			size = len(entry.AppendReplies(nil, replies))
			return replies
		})
		_, address := mustServe(t, respapi.Config{Executor: on})
		c := mustDial(t, address)
		if _, err := c.Write(frameOf(aged(0), aged(0))); err != nil {
			t.Fatal(err)
		}
		replies := c.readFrame()
		if size != most+over || replies[0].Err != nil || (replies[1].Err == nil) != (over == 0) {
			t.Errorf("replies of %d bytes, %d over the limit, are answered %v and %v", size, over, replies[0].Err, replies[1].Err)
		}
	}
}
