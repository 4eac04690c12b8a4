package respapi_test

import (
	"context"
	"encoding/binary"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
)

// delay has a list as its last argument, and durations in its result.
type delay struct {
	Name  string
	Steps []time.Duration
}

type delayed struct {
	Name  string
	Total time.Duration
	Steps []time.Duration
}

func (d delay) Apply(*quorate.Tx) (delayed, error) {
	result := delayed{Name: d.Name, Steps: d.Steps}
	for _, step := range d.Steps {
		result.Total += step
	}
	if len(d.Steps) == 0 {
		return result, quorate.Errorf("no_steps", "there are no steps")
	}
	return result, nil
}

var timers = quorate.Define("timers", quorate.Write[delay]("DELAY", ""))

// oldReader decodes replies as the client of v0.1.0 does. It panics if they end too early.
type oldReader struct{ data []byte }

func (r *oldReader) take(n uint64) []byte {
	taken := r.data[:n:len(r.data)]
	r.data = r.data[n:]
	return taken
}

func (r *oldReader) number() uint64 {
	n, size := binary.Uvarint(r.data)
	r.data = r.data[size:]
	return n
}

func (r *oldReader) text() string { return string(r.take(r.number())) }

func (r *oldReader) value() string {
	switch kind := r.take(1)[0]; kind {
	case 0:
		return "none"
	case 1:
		return fmt.Sprint(r.take(1)[0] == 1)
	case 2, 3, 4:
		return fmt.Sprintf("%d:%d", kind, binary.LittleEndian.Uint64(r.take(8)))
	case 5:
		return fmt.Sprintf("%q", r.text())
	default:
		elements := make([]string, r.number())
		for i := range elements {
			elements[i] = r.value()
		}
		return fmt.Sprint(kind, elements)
	}
}

// oldReplies describes replies in the form of v0.1.0, without their indexes, ages and messages.
func oldReplies(body string) string {
	r := oldReader{[]byte(body)}
	replies := make([]string, r.number())
	for i := range replies {
		kind := r.take(1)[0]
		r.number()
		switch kind {
		case 1:
			code, _, leader, outcome := r.text(), r.text(), r.text(), r.take(1)[0]
			replies[i] = fmt.Sprintf("%s leader=%s outcome=%d ", code, leader, outcome)
		case 2:
			r.number()
		}
		replies[i] += r.value()
	}
	return strings.Join(replies, "; ") + string(r.data)
}

func TestFirstRelease_RecordedClient(t *testing.T) {
	for _, service := range []*quorate.Service{kv.Service, timers} {
		recording, err := os.ReadFile("testdata/client-92da7ba-" + service.Name() + ".txt")
		if err != nil {
			t.Fatal(err)
		}
		exchanges := strings.Split(strings.TrimSpace(string(recording)), "\n> ")[1:]
		if len(exchanges) < 5 {
			t.Fatalf("the recording of %s has %d calls", service.Name(), len(exchanges))
		}
		_, address := mustServe(t, respapi.Config{Service: service, Table: respapi.Table{Commands: []respapi.Command{}}})
		c := mustDial(t, address)
		for _, exchange := range exchanges {
			calls, replies, _ := strings.Cut(exchange, "\n< ")
			c.call("QUORATE", "EXECUTE", "5000", testkit.Unquote(t, calls))
			got := strings.Replace(oldReplies(c.read().Text()), ` "versions" 6 []`, "", 1) // SCAN has got that field since
			if want := oldReplies(testkit.Unquote(t, replies)); got != want {
				t.Errorf("%s: answered %s, want %s", calls, got, want)
			}
		}
	}
}

// follower is a node that knows a leader.
type follower struct{ quorate.Executor }

func (follower) OtherLeader() string { return "n2:7302" }

// failing answers each call with the error whose code is the name of the call.
var failing = follower{inmem.Func(func(_ context.Context, calls []quorate.Call) (replies []quorate.Reply) {
	for _, call := range calls {
		replies = append(replies, quorate.Reply{Err: &quorate.Error{Code: quorate.Code(call.Name), Message: "no", OutcomeUnknown: call.ID != ""}})
	}
	return replies
})}

func TestFirstRelease_ErrorsOfNode(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Executor: failing})
	c := mustDial(t, address)
	// The greeting need not be answered before the first calls arrive.
	calls := frameOf(quorate.Call{Name: "unavailable", ID: "a"}, quorate.Call{Name: "too_stale"}, quorate.Call{Name: "overloaded"})
	if _, err := c.Write(append(frameOf(), calls...)); err != nil {
		t.Fatal(err)
	}
	c.read()
	const want = "unavailable leader=n2:7302 outcome=1 none; too_old leader= outcome=0 none; overloaded leader= outcome=0 none"
	if got := oldReplies(c.read().Text()); got != want {
		t.Errorf("answered %s, want %s", got, want)
	}
}

// Only a frame without calls, before QUORATE CLUSTER and all other frames, is the greeting of v0.1.0.
func TestFirstRelease_LaterClientsGetTheCurrentForm(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Executor: failing})
	stale := frameOf(bridge.Wire{Name: "too_stale"}.Call())
	for i, before := range [][][]byte{nil, {callBytes("QUORATE", "CLUSTER"), frameOf()}, {stale, frameOf()}} {
		c := mustDial(t, address)
		for _, command := range before {
			if _, err := c.Write(command); err != nil {
				t.Fatal(err)
			}
			c.read()
		}
		if _, err := c.Write(stale); err != nil {
			t.Fatal(err)
		}
		replies, err := entry.ReadReplies([]byte(c.read().Text()))
		if err != nil || quorate.CodeOf(replies[0].Err) != quorate.CodeTooStale {
			t.Errorf("connection %d: answered %v, %v", i, replies, err)
		}
	}
}
