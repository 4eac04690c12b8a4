package statemachine_test

import (
	"bytes"
	"errors"
	"log/slog"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/state/statemachine"
	"github.com/quorate/quorate/internal/storage"
)

// replica is the machine of one node. Followers merge everything that their leader merges.
type replica struct {
	machine *statemachine.Machine
	config  statemachine.Config // for each start
	fs      *vfs.MemFS
	dir     string
	// messages is the machine's log output.
	messages *bytes.Buffer
	// log holds the merged entries. index is the newest one; the next one is executed with stamp.
	log       []statemachine.Entry
	index     uint64
	stamp     logtime.Stamp
	followers []*replica
}

// newReplica starts a machine, which is closed with the test.
func newReplica(t testing.TB, service *quorate.Service, limits statemachine.Limits) *replica {
	t.Helper()
	r := &replica{fs: vfs.NewCrashableMem(), dir: "state", messages: new(bytes.Buffer), stamp: logtime.Stamp{Time: 1e9, Term: 1}}
	r.config = statemachine.Config{
		Service: service, Limits: limits, Log: slog.New(slog.NewTextHandler(r.messages, nil)),
		Timeout: time.Hour, // results must not depend on the load of the test machine
	}
	r.start(t)
	t.Cleanup(func() { r.close(t) })
	return r
}

// newPair starts a leader with one follower.
func newPair(t testing.TB, service *quorate.Service, limits statemachine.Limits) *replica {
	t.Helper()
	r := newReplica(t, service, limits)
	r.followers = append(r.followers, newReplica(t, service, limits))
	return r
}

func (r *replica) start(t testing.TB) {
	t.Helper()
	r.config.Store = r.open(t)
	r.machine = statemachine.New(r.config)
}

func (r *replica) options(dir string) storage.Options {
	return storage.Options{FS: r.fs, Dir: dir, Log: slog.New(slog.DiscardHandler)}
}

func (r *replica) open(t testing.TB) *storage.Store {
	t.Helper()
	s, err := storage.Open(r.options(r.dir))
	must(t, err)
	return s
}

// restart simulates a crash. The state loses what was not synced, and gets it again from the log.
func (r *replica) restart(t testing.TB) {
	t.Helper()
	after := r.fs.CrashClone(vfs.CrashCloneCfg{})
	r.close(t)
	r.fs = after
	r.start(t)
	_, err := r.machine.Merge(r.log)
	must(t, err)
}

// receive replaces the state with a snapshot of another replica, or of r itself.
func (r *replica) receive(t testing.TB, from *replica) {
	t.Helper()
	stream, err := from.machine.View().Snapshot(1)
	must(t, err)
	r.dir += "+"
	s, _, err := storage.Restore(r.options(r.dir), 1, stream)
	must(t, errors.Join(err, stream.Close()))
	must(t, r.machine.ReplaceStore(s))
}

// replace changes a key on the disk without the machine's knowledge. A nil value deletes it.
func (r *replica) replace(t testing.TB, space storage.Space, key string, value []byte) {
	t.Helper()
	must(t, r.machine.Flush())
	r.close(t)
	s := r.open(t)
	view := s.View()
	batch := view.Begin()
	if value == nil {
		batch.Delete(space, []byte(key))
	} else {
		batch.Set(space, []byte(key), value)
	}
	batch.Accept()
	must(t, batch.Commit(view.Meta()))
	view.Release()
	must(t, errors.Join(s.Flush(), s.Close()))
	r.start(t)
}

func (r *replica) close(t testing.TB) {
	t.Helper()
	must(t, r.machine.Close())
}

// execute executes the first of the calls without merging them.
func (r *replica) execute(t testing.TB, calls ...quorate.Call) *statemachine.Execution {
	t.Helper()
	x, err := r.machine.Execute(r.stamp, calls)
	must(t, err)
	return x
}

// merge merges an entry at the next index, also on the followers.
func (r *replica) merge(t testing.TB, data []byte) statemachine.Outcome {
	t.Helper()
	r.index++
	return r.mergeAt(t, statemachine.Entry{Index: r.index, Term: r.stamp.Term, Data: data})
}

func (r *replica) mergeAt(t testing.TB, e statemachine.Entry) statemachine.Outcome {
	t.Helper()
	outcomes, err := r.machine.Merge([]statemachine.Entry{e})
	must(t, err)
	e.Data = bytes.Clone(e.Data) // as it comes from the disk, or from another node
	if outcomes[0] != statemachine.Unknown {
		r.log = append(r.log, e)
	}
	for _, follower := range r.followers {
		if outcome := follower.mergeAt(t, e); outcome != outcomes[0] {
			t.Errorf("the outcome of entry %d is %d on a follower and %d on the leader", e.Index, outcome, outcomes[0])
		}
	}
	return outcomes[0]
}

// apply executes and merges calls as a leader does, in as many entries as necessary.
func (r *replica) apply(t testing.TB, calls ...quorate.Call) []quorate.Reply {
	t.Helper()
	var replies []quorate.Reply
	for {
		x := r.execute(t, calls...)
		if outcome := r.merge(t, x.Entry); outcome != statemachine.Merged {
			t.Fatalf("the outcome of entry %d is %d", r.index, outcome)
		}
		replies, calls = append(replies, x.Replies...), calls[len(x.Replies):]
		if len(calls) == 0 {
			return replies
		}
	}
}

// content is what must be the same on every node at one revision.
type content struct {
	meta storage.Meta
	hash uint64
}

func (r *replica) content(t testing.TB) content {
	t.Helper()
	view := r.machine.View()
	defer view.Release()
	hash, err := view.ContentHash()
	must(t, err)
	return content{view.Meta(), hash}
}

// mustAgree checks that the followers have the state of the leader.
func (r *replica) mustAgree(t testing.TB) {
	t.Helper()
	want := r.content(t)
	for _, follower := range r.followers {
		if got := follower.content(t); got != want {
			t.Fatalf("a follower has %+v\nand the leader %+v", got, want)
		}
	}
}

// data returns the row under a key, or "".
func (r *replica) data(key string) string {
	view := r.machine.View()
	defer view.Release()
	value, _ := rows.Get(unfiltered(view), key)
	return value
}

// unfiltered returns a view that also shows expired keys that are not deleted yet.
func unfiltered(view *storage.View) *quorate.View {
	return bridge.NewView(nil, view, core.ApplyContext{})
}

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func callOf(name string, args ...string) quorate.Call {
	call := quorate.Call{Name: name}
	for _, arg := range args {
		bridge.Raw(&call).Args = append(bridge.Raw(&call).Args, []byte(arg))
	}
	return call
}

// function returns the call of a function.
func function(fn func(*quorate.Tx) error) quorate.Call {
	return bridge.Function(service, fn)
}

// withID returns the call with an id.
func withID(id string, call quorate.Call) quorate.Call {
	call.ID = quorate.CallID(id)
	return call
}

// pass advances log time.
func (r *replica) pass(d time.Duration) { r.stamp.Time = r.stamp.Time.Add(d) }

// noOp returns the first entry of a term.
func noOp(term uint64) []byte { return statemachine.NoOpAfterGap(term, 0) }
