package sim_test

import (
	"bytes"
	"context"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
)

// largeRows holds large values under the multiples of largeStride, and small rows between them that are never deleted.
var largeRows = quorate.NewTable[int, []byte]("large")

const largeStride = 16

// largeEnded is the key of a row that deleteLarge leaves. A call of unknown outcome may arrive after the deletion.
const largeEnded = -1

// storeLarge stores Count values from the number First on. The first value is Sent, and the leader generates the others.
type storeLarge struct {
	First, Count int
	Sent         []byte
}

func (c storeLarge) Apply(tx *quorate.Tx) (bool, error) {
	if _, ended := largeRows.Get(tx, largeEnded); ended {
		tx.Log().Info("a large call has arrived after the deletion")
		return false, nil
	}
	for number := c.First; number < c.First+c.Count; number++ {
		value := c.Sent
		if number > c.First {
			value = randomBytes(number, len(c.Sent))
		}
		largeRows.Put(tx, largeStride*number, value)
		for i := 1; i < largeStride; i++ {
			largeRows.Put(tx, largeStride*number+i, nil)
		}
	}
	return true, nil
}

// deleteLarge deletes the values with a number below Count.
type deleteLarge struct{ Count int }

func (c deleteLarge) Apply(tx *quorate.Tx) (bool, error) {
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

// largePlan describes the calls of the workload.
type largePlan struct{ Calls, Values, ValueBytes int }

// largeCall is the result of a call whose deadline was several times what its bytes need.
type largeCall struct {
	Bytes       int64
	Needs, Took time.Duration
	Faultless   bool
	Terms       uint64
	Err         error
}

var largeCallCheck = newCheck(check[largeCall]{
	name: "carried", promise: 7, rule: "without faults, a call that the links can carry in time commits",
	holds: func(e largeCall) bool { return !e.Faultless || quorate.CodeOf(e.Err) != quorate.CodeUnavailable },
	sound: largeCall{Faultless: true}, broken: largeCall{Faultless: true, Err: quorate.Errorf(quorate.CodeUnavailable, "timeout")},
})

var _ = register(feature{
	name: "large-values", class: classWorkload,
	parts: []quorate.Part{largeRows, quorate.Write[storeLarge]("SIM.LARGE", ""), quorate.Write[deleteLarge]("SIM.FREE", ""), quorate.Read[readLarge]("SIM.FETCH", "")},
	draw: func(p *plan, r *rand.Rand) any {
		if p.has("unequal-disks") || p.has("slow-disks") {
			p.SegmentBytes = 1 << 20 // a new segment takes several syncs, and no real node needs one for each entry
		}
		total := int(min(pick[int64](r, 4<<20, 16<<20, 40<<20), 30*p.slowestRate()))
		size := pick(r, 64<<10, 250<<10, 900<<10)
		if p.has("size-limit") {
			size = min(p.sizeLimit()-pick(r, 100, 300<<10), total)
		}
		each := min(pick(r, 1, 1, 4, 12), total/size, (quorate.TxBytesMax-64<<10)/size)
		return largePlan{Calls: total / size / each, Values: each, ValueBytes: size}
	},
	run: func(a *actor) {
		if a.restored.Load() || !a.awaitMoment() {
			return
		}
		p := settingOf[largePlan](a.plan, "large-values")
		for i := 0; i < p.Calls && a.wait(10*time.Millisecond); i++ {
			sendLarge(a, storeLarge{i * p.Values, p.Values, randomBytes(i*p.Values, p.ValueBytes)})
		}
		exceedSizeLimit(a)
		a.think(4 * time.Second)
		freeLarge(a, p.Calls*p.Values)
	},
})

func sendLarge(a *actor, command storeLarge) {
	state, before := stateOf[largeValues](a.simulation), a.observed()
	call := largeCall{Bytes: int64(command.Count * len(command.Sent))}
	call.Needs = a.plan.transferTime(call.Bytes)
	state.offered.Add(call.Bytes)
	ctx, cancel := context.WithTimeout(a.ctx, 20*time.Second+call.Needs+a.backlogTime())
	defer cancel()
	_, call.Err = quorate.Do(ctx, a.program().client, command)
	checkSize(a, len(command.Sent), call.Err)
	after := a.observed()
	call.Took, call.Terms = a.now()-before.now, after.term-before.term
	call.Faultless = a.isFaultless(after.condition) && after.full == 0 && after.changed <= before.now && !a.plan.has("connection-limit")
	if !largeCallCheck.on(a.simulation, call) || call.Err != nil {
		a.logEvent("a large call failed: %+v", call)
		return
	}
	a.activate()
	if a.random.IntN(8) > 0 {
		return
	}
	if value, err := quorate.Ask(ctx, a.program().client, readLarge{command.First}); err == nil && !bytes.Equal(value, command.Sent) {
		a.fail("answers", "large value %d is read with other contents, and %d of its %d bytes", command.First, len(value), len(command.Sent))
	}
}

func freeLarge(a *actor, count int) {
	stateOf[largeValues](a.simulation).deleted = true
	for a.ctx.Err() == nil {
		if _, err := settle(a, deleteLarge{count}); err == nil {
			a.logEvent("the large values are deleted")
			return
		}
		a.sleep(retryPause)
	}
}

// sizedCall is the result of a call with a value of some bytes. The limit was at least Least and at most Most.
type sizedCall struct {
	Bytes, Least, Most int
	Err                error
}

var sizeCheck = newCheck(check[sizedCall]{
	name: "sized", promise: 10, rule: "exactly the calls over the size limit are refused, and that limit rises only with the level",
	holds: func(e sizedCall) bool {
		return (e.Bytes <= e.Most || e.Err != nil) && (e.Bytes > e.Least || quorate.CodeOf(e.Err) != quorate.CodeTooLarge)
	},
	sound: sizedCall{Bytes: 2, Least: 1, Most: 2}, broken: sizedCall{Bytes: 2, Least: 1, Most: 1},
})

func checkSize(a *actor, bytes int, err error) {
	call := sizedCall{Bytes: bytes, Least: a.plan.sizeLimit(), Most: a.plan.sizeLimit(), Err: err}
	if a.plan.Levels {
		call.Least = quorate.ArgsBytesMax
		if a.upgradeNow().open == 0 {
			call.Most = quorate.ArgsBytesMax
		}
	}
	sizeCheck.on(a.simulation, call)
}

// exceedSizeLimit makes a call that must be refused.
func exceedSizeLimit(a *actor) {
	value := make([]byte, a.plan.sizeLimit()+1)
	_, err := quorate.Do(a.ctx, a.program().client, storeLarge{Count: 1, Sent: value})
	checkSize(a, len(value), err)
}
