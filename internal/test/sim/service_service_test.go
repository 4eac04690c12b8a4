package sim_test

import (
	"maps"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
)

// service is the kv service, plus its commands once more with marks, and leases. Its commands do
// what a service may do: they take time, and no two executions write the same.
var service = quorate.Define("sim", append(slices.Clone(shared), notes, quorate.Write[notedInc]("SIM.INC", ""), quorate.Write[heldCommand]("SIM.HELDIN", ""),
	lease.Service, quorate.Read[entryDeleted]("SIM.DELETED", ""))...)

// olderService is the release before it, which lacks a table, an operation, an argument and package lease.
var olderService = quorate.Define("sim", append(slices.Clone(shared), quorate.Write[inc]("SIM.INC", ""))...)

// shared is the part that both releases have.
var shared = []quorate.Part{
	kv.Service, markTable, noise, leases, accounts, receipts, probeRows, queuedItems, itemFates,
	quorate.Write[put]("SIM.PUT", ""),
	quorate.Write[del]("SIM.DELETE", ""),
	quorate.Write[cas]("SIM.CAS", ""),
	quorate.Write[hang]("SIM.HANG", ""),
	quorate.Read[marks]("SIM.MARKS", ""),
	quorate.Watch(markTable, "SIM.WATCH", ""),
	quorate.Write[hold]("SIM.HOLD", ""),
	quorate.Read[held]("SIM.HELD", ""),
	quorate.Write[writeProbe]("SIM.PROBE", ""),
	quorate.Read[readProbe]("SIM.PEEK", ""),
	quorate.Write[storeColdRows]("SIM.COLD", ""),
	quorate.Write[enqueue]("SIM.ENQUEUE", ""),
	quorate.Write[dequeue]("SIM.DEQUEUE", ""),
}

// markName is the name of markTable.
const markName = "mark"

var (
	// markTable holds the marks: the revisions at which each operation took effect, by its token.
	markTable = quorate.NewTable[int64, []uint64](markName)
	// noise is one row that no two executions write alike.
	noise = quorate.NewTable[string, random]("noise")
	// notes holds the notes of notedInc, by token. Nodes with the older release store them without
	// knowing the table.
	notes = quorate.NewTable[int64, string]("note")
)

type random struct {
	Number uint64
	Time   time.Time
}

// The commands of clients. Token identifies the operation, Takes is how long it runs.
type (
	put struct {
		Key   kv.Key
		Value quorate.Value
		Token int64
		Takes time.Duration
	}
	cas struct {
		Key    kv.Key
		Value  quorate.Value
		Token  int64
		Takes  time.Duration
		Expect *quorate.Value
	}
	del struct {
		Key   kv.Key
		Token int64
		Takes time.Duration
	}
	inc struct {
		Key       kv.Key
		By, Token int64
		Takes     time.Duration
	}
	// notedInc is inc with a note.
	notedInc struct {
		Key       kv.Key
		By, Token int64
		Takes     time.Duration
		Note      *string
	}
)

func (c put) Apply(tx *quorate.Tx) (quorate.Value, error) {
	return apply(tx, c.Token, c.Takes, kv.Put{Key: c.Key, Value: c.Value})
}

func (c cas) Apply(tx *quorate.Tx) (quorate.Value, error) {
	return apply(tx, c.Token, c.Takes, kv.Cas{Key: c.Key, Value: c.Value, Expect: c.Expect})
}

func (c del) Apply(tx *quorate.Tx) (bool, error) {
	return apply(tx, c.Token, c.Takes, kv.Delete{Key: c.Key})
}

func (c inc) Apply(tx *quorate.Tx) (int64, error) {
	return apply(tx, c.Token, c.Takes, kv.Inc{Key: c.Key, By: &c.By})
}

func (c notedInc) Apply(tx *quorate.Tx) (int64, error) {
	if c.Note != nil {
		notes.Put(tx, c.Token, *c.Note)
	}
	return inc{c.Key, c.By, c.Token, c.Takes}.Apply(tx)
}

// apply runs a command of the kv service, sleeps before or after it, and marks the operation.
func apply[R any](tx *quorate.Tx, token int64, takes time.Duration, command quorate.Command[R]) (R, error) {
	before := time.Duration(rand.Int64N(2)) * takes
	time.Sleep(before)
	result, err := command.Apply(tx)
	addMark(tx, token)
	time.Sleep(takes - before)
	return result, err
}

// addMark records in the state that an operation took effect. Each time it appends the revision.
func addMark(tx *quorate.Tx, token int64) {
	revisions, _ := markTable.Get(tx, token)
	markTable.Put(tx, token, append(revisions, tx.Revision()))
	// A second execution would write something else, and the nodes would diverge.
	noise.Put(tx, "", random{rand.Uint64(), time.Now()})
}

// marks returns the revisions at which operations took effect, by token.
type marks struct{}

func (marks) Read(view *quorate.View) (map[int64][]uint64, error) {
	return maps.Collect(markTable.Range(view)), nil
}

// hang is a command that does not return before a certain time. With Reads it uses the state
// meanwhile.
type hang struct {
	Token int64
	Until time.Time
	Reads bool
}

func (h hang) Apply(tx *quorate.Tx) (bool, error) {
	for addMark(tx, h.Token); time.Now().Before(h.Until); time.Sleep(100 * time.Millisecond) {
		if h.Reads {
			markTable.Get(tx, h.Token)
		}
	}
	return true, nil
}

func mustCall(operation any, options ...quorate.Option) quorate.Call {
	call, err := service.Call(operation, options...)
	if err != nil {
		panic(err) // a bug of the simulator
	}
	return call
}
