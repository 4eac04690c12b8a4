package workload

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/sim/draw"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
)

// largeRows holds large values under the multiples of largeStride, and small rows between them that are never deleted.
var largeRows = quorate.NewTable[int, []byte]("large")

const largeStride = 16

// largeEnded is the key of a row that DeleteLarge leaves. A call of unknown outcome may arrive after the deletion.
const largeEnded = -1

// StoreLarge stores Count values from the number First on. The first value is Sent, and the leader generates the others.
type StoreLarge struct {
	First, Count int
	Sent         []byte
}

// Apply implements quorate.Command.
func (c StoreLarge) Apply(tx *quorate.Tx) (bool, error) {
	if _, ended := largeRows.Get(tx, largeEnded); ended {
		tx.Log().Info("a large call has arrived after the deletion")
		return false, nil
	}
	for number := c.First; number < c.First+c.Count; number++ {
		value := c.Sent
		if number > c.First {
			value = draw.Bytes(number, len(c.Sent))
		}
		largeRows.Put(tx, largeStride*number, value)
		for i := 1; i < largeStride; i++ {
			largeRows.Put(tx, largeStride*number+i, nil)
		}
	}
	return true, nil
}

// DeleteLarge deletes the values with a number below Count.
type DeleteLarge struct{ Count int }

// Apply implements quorate.Command.
func (c DeleteLarge) Apply(tx *quorate.Tx) (bool, error) {
	for number := range c.Count {
		largeRows.Delete(tx, largeStride*number)
	}
	largeRows.Put(tx, largeEnded, nil)
	return true, nil
}

type readLarge struct{ Number int }

func (q readLarge) Read(view *quorate.View) ([]byte, error) {
	value, _ := largeRows.Get(view, largeStride*q.Number)
	return value, nil
}

// LargePlan describes the calls of the workload.
type LargePlan struct{ Calls, Values, ValueBytes int }

// largeCall is the result of a call whose deadline was several times what its bytes need.
type largeCall struct {
	Bytes       int64
	Needs, Took time.Duration
	Faultless   bool
	Terms       uint64
	Err         error
}

var largeCallCheck = feature.NewCheck(feature.Check[largeCall]{
	Name: "carried", Promise: 7, Rule: "without faults, a call that the links can carry in time commits",
	Holds: func(e largeCall) bool { return !e.Faultless || quorate.CodeOf(e.Err) != quorate.CodeUnavailable },
	Sound: largeCall{Faultless: true}, Broken: largeCall{Faultless: true, Err: quorate.Errorf(quorate.CodeUnavailable, "timeout")},
})

var _ = feature.Register(feature.Feature{
	Name: "large-values", Class: feature.ClassWorkload,
	Parts: []quorate.Part{largeRows, quorate.Write[StoreLarge]("SIM.LARGE", ""), quorate.Write[DeleteLarge]("SIM.FREE", ""), quorate.Read[readLarge]("SIM.FETCH", "")},
	Draw: func(p *plan.Plan, r *rand.Rand) any {
		if p.Has("unequal-disks") || p.Has("slow-disks") {
			p.SegmentBytes = 1 << 20 // a new segment takes several syncs, and no real node needs one for each entry
		}
		total := int(min(draw.Pick[int64](r, 4<<20, 16<<20, 40<<20), 30*p.SlowestRate()))
		size := draw.Pick(r, 64<<10, 250<<10, 900<<10)
		if p.Has("size-limit") {
			size = min(p.SizeLimit()-draw.Pick(r, 100, 300<<10), total)
		}
		each := min(draw.Pick(r, 1, 1, 4, 12), total/size, (quorate.TxBytesMax-64<<10)/size)
		return LargePlan{Calls: total / size / each, Values: each, ValueBytes: size}
	},
	Run: func(a *feature.Actor) {
		if a.Restored.Load() || !a.AwaitMoment() {
			return
		}
		p := plan.SettingOf[LargePlan](a.Plan, "large-values")
		for i := 0; i < p.Calls && a.Wait(10*time.Millisecond); i++ {
			sendLarge(a, StoreLarge{i * p.Values, p.Values, draw.Bytes(i*p.Values, p.ValueBytes)})
		}
		exceedSizeLimit(a)
		a.Think(4 * time.Second)
		freeLarge(a, p.Calls*p.Values)
	},
})

func sendLarge(a *feature.Actor, command StoreLarge) {
	state, before := world.StateOf[world.LargeValues](a.World), a.Observed()
	call := largeCall{Bytes: int64(command.Count * len(command.Sent))}
	call.Needs = a.Plan.TransferTime(call.Bytes)
	state.Offered.Add(call.Bytes)
	ctx, cancel := context.WithTimeout(a.Ctx, 20*time.Second+call.Needs+a.BacklogTime())
	defer cancel()
	_, call.Err = quorate.Do(ctx, a.Program().Client, command)
	checkSize(a, len(command.Sent), call.Err)
	after := a.Observed()
	call.Took, call.Terms = a.Now()-before.Now, after.Term-before.Term
	call.Faultless = a.IsFaultless(after.Condition) && after.Full == 0 && after.Changed <= before.Now && !a.Plan.Has("connection-limit")
	if !largeCallCheck.On(a.World, call) || call.Err != nil {
		a.LogEvent("a large call failed: %+v", call)
		return
	}
	a.Activate()
	if a.Random.IntN(8) > 0 {
		return
	}
	if value, err := quorate.Ask(ctx, a.Program().Client, readLarge{command.First}); err == nil && !bytes.Equal(value, command.Sent) {
		a.Fail("answers", "large value %d is read with other contents, and %d of its %d bytes", command.First, len(value), len(command.Sent))
	}
}

func freeLarge(a *feature.Actor, count int) {
	world.StateOf[world.LargeValues](a.World).Deleted = true
	for a.Ctx.Err() == nil {
		if _, err := feature.Settle(a, DeleteLarge{count}); err == nil {
			a.LogEvent("the large values are deleted")
			world.StateOf[world.LargeValues](a.World).Freed.Store(true)
			return
		}
		a.Sleep(world.RetryPause)
	}
}

// sizedCall is the result of a call with a value of some bytes, under a size limit.
type sizedCall struct {
	Bytes, Limit int
	Err          error
}

var sizeCheck = feature.NewCheck(feature.Check[sizedCall]{
	Name: "sized", Promise: 10, Rule: "exactly the calls over the size limit are refused",
	Holds: func(e sizedCall) bool {
		if e.Bytes > e.Limit {
			return e.Err != nil
		}
		return quorate.CodeOf(e.Err) != quorate.CodeTooLarge
	},
	Sound: sizedCall{Bytes: 2, Limit: 2}, Broken: sizedCall{Bytes: 2, Limit: 1},
})

func checkSize(a *feature.Actor, bytes int, err error) {
	sizeCheck.On(a.World, sizedCall{Bytes: bytes, Limit: a.Plan.SizeLimit(), Err: err})
}

// exceedSizeLimit makes a call that must be refused.
func exceedSizeLimit(a *feature.Actor) {
	value := make([]byte, a.Plan.SizeLimit()+1)
	_, err := quorate.Do(a.Ctx, a.Program().Client, StoreLarge{Count: 1, Sent: value})
	checkSize(a, len(value), err)
}
