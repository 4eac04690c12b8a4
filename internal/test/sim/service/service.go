package service

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
)

// Newer is the kv service, plus its commands once more with marks, and leases. Its commands do
// what a service may do: they take time, and no two executions write the same.
var Newer = quorate.Define("sim", append(slices.Clone(shared), notes, quorate.Write[NotedInc]("SIM.INC", ""), quorate.Write[HeldCommand]("SIM.HELDIN", ""),
	lease.Service, quorate.Read[EntryDeleted]("SIM.DELETED", ""))...)

// Older is the release before it, which lacks a table, an operation, an argument and package lease.
var Older = quorate.Define("sim", append(slices.Clone(shared), quorate.Write[inc]("SIM.INC", ""))...)

// shared is the part that both releases have.
var shared = []quorate.Part{
	kv.Service, MarkTable, noise, leases, Accounts, Receipts, probeRows, queuedItems, ItemFates,
	quorate.Write[Put]("SIM.PUT", ""),
	quorate.Write[Del]("SIM.DELETE", ""),
	quorate.Write[Cas]("SIM.CAS", ""),
	quorate.Write[Hang]("SIM.HANG", ""),
	quorate.Read[Marks]("SIM.MARKS", ""),
	quorate.Watch(MarkTable, "SIM.WATCH", ""),
	quorate.Write[Hold]("SIM.HOLD", ""),
	quorate.Read[Held]("SIM.HELD", ""),
	quorate.Write[WriteProbe]("SIM.PROBE", ""),
	quorate.Read[ReadProbe]("SIM.PEEK", ""),
	quorate.Write[StoreColdRows]("SIM.COLD", ""),
	quorate.Write[Enqueue]("SIM.ENQUEUE", ""),
	quorate.Write[Dequeue]("SIM.DEQUEUE", ""),
}

// MarkName is the name of MarkTable.
const MarkName = "mark"

var (
	// MarkTable holds the marks: the revisions at which each operation took effect, by its token.
	MarkTable = quorate.NewTable[int64, []uint64](MarkName)
	// noise is one row that no two executions write alike.
	noise = quorate.NewTable[string, random]("noise")
	// notes holds the notes of NotedInc, by token. Nodes with the older release store them without
	// knowing the table.
	notes = quorate.NewTable[int64, string]("note")
)

type random struct {
	Number uint64
	Time   time.Time
}

// The commands of clients. Token identifies the operation, Takes is how long it runs.
type (
	// Put is kv.Put with a mark.
	Put struct {
		Key   kv.Key
		Value quorate.Value
		Token int64
		Takes time.Duration
	}
	// Cas is kv.Cas with a mark.
	Cas struct {
		Key    kv.Key
		Value  quorate.Value
		Token  int64
		Takes  time.Duration
		Expect *quorate.Value
	}
	// Del is kv.Delete with a mark.
	Del struct {
		Key   kv.Key
		Token int64
		Takes time.Duration
	}
	inc struct {
		Key       kv.Key
		By, Token int64
		Takes     time.Duration
	}
	// NotedInc is inc with a note.
	NotedInc struct {
		Key       kv.Key
		By, Token int64
		Takes     time.Duration
		Note      *string
	}
)

// Apply implements quorate.Command.
func (c Put) Apply(tx *quorate.Tx) (quorate.Value, error) {
	return apply(tx, c.Token, c.Takes, kv.Put{Key: c.Key, Value: c.Value})
}

// Apply implements quorate.Command.
func (c Cas) Apply(tx *quorate.Tx) (quorate.Value, error) {
	return apply(tx, c.Token, c.Takes, kv.Cas{Key: c.Key, Value: c.Value, Expect: c.Expect})
}

// Apply implements quorate.Command.
func (c Del) Apply(tx *quorate.Tx) (bool, error) {
	return apply(tx, c.Token, c.Takes, kv.Delete{Key: c.Key})
}

func (c inc) Apply(tx *quorate.Tx) (int64, error) {
	return apply(tx, c.Token, c.Takes, kv.Inc{Key: c.Key, By: &c.By})
}

// Apply implements quorate.Command.
func (c NotedInc) Apply(tx *quorate.Tx) (int64, error) {
	if c.Note != nil {
		notes.Put(tx, c.Token, *c.Note)
	}
	return inc{c.Key, c.By, c.Token, c.Takes}.Apply(tx)
}

// apply runs a command of the kv service, sleeps before or after it, and marks the operation.
func apply[R any](tx *quorate.Tx, token int64, takes time.Duration, command quorate.Command[R]) (R, error) {
	before := time.Duration(rand.Int64N(2)) * takes
	time.Sleep(before)
	result, err := applyInSomeWay(tx, token, command)
	addMark(tx, token)
	time.Sleep(takes - before)
	return result, err
}

// applyInSomeWay runs a command directly or through DoIn. Sometimes a table fails a savepoint first, whose writes must not show.
func applyInSomeWay[R any](tx *quorate.Tx, token int64, command quorate.Command[R]) (R, error) {
	if token%4 == 0 {
		_ = tx.Savepoint(func() error {
			_, _ = quorate.DoIn(tx, command)
			addMark(tx, token)
			noise.Put(tx, string(make([]byte, quorate.KeyBytesMax)), random{})
			return nil
		})
	}
	if token%2 == 0 {
		return quorate.DoIn(tx, command)
	}
	return command.Apply(tx)
}

// addMark records in the state that an operation took effect. Each time it appends the revision.
func addMark(tx *quorate.Tx, token int64) {
	revisions, _ := MarkTable.Get(tx, token)
	MarkTable.Put(tx, token, append(revisions, tx.Revision()))
	// A second execution would write something else, and the nodes would diverge.
	noise.Put(tx, "", random{rand.Uint64(), time.Now()})
}

// Marks returns the revisions at which operations took effect, by token.
type Marks struct{}

// Read implements quorate.Query.
func (Marks) Read(view *quorate.View) (map[int64][]uint64, error) {
	return maps.Collect(MarkTable.Range(view)), nil
}

// Hang is a command that does not return before a certain time. With Reads it uses the state
// meanwhile.
type Hang struct {
	Token int64
	Until time.Time
	Reads bool
}

// Apply implements quorate.Command.
func (h Hang) Apply(tx *quorate.Tx) (bool, error) {
	for addMark(tx, h.Token); time.Now().Before(h.Until); time.Sleep(100 * time.Millisecond) {
		if h.Reads {
			MarkTable.Get(tx, h.Token)
		}
	}
	return true, nil
}

// MustCall returns the call of an operation of the newer release. It panics if that is invalid.
func MustCall(operation any, options ...quorate.Option) quorate.Call {
	call, err := Newer.Call(operation, options...)
	if err != nil {
		panic(err) // a bug of the simulator
	}
	return call
}
