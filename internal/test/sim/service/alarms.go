package service

import (
	"errors"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/outbox"
)

// HasRules reports whether the release has the schedule, the check and the totals of the alarms, and the outbox. So rollouts and rollbacks both add
// and remove them.
func (r *Release) HasRules() bool { return r.Number%2 == 0 }

// Alarm is a row that must ring Times more times, from At on.
type Alarm struct {
	At    time.Time
	Times int64
	Fault AlarmFault
}

// AlarmFault is a mistake that the function of the schedule makes, after its writes.
type AlarmFault int

// The faults. The first two happen once for each time of an alarm.
const (
	NoFault AlarmFault = iota
	FailsOnce
	StaysOnce
	FailsAlways
)

// Rings is what the schedule has noted of an alarm.
type Rings struct {
	// Wanted is the first Times of the alarm, less the rings that were canceled.
	Wanted, Count int64
	// Early is set if it has rung before its time, and Overtook names an earlier alarm without a fault that had not rung then.
	Early    bool
	Overtook string
}

// AlarmRings has a row for each alarm that was ever set.
var AlarmRings = quorate.NewTable[string, Rings]("alarms.rings")

// alarmInterval is the time between two rings of an alarm.
const alarmInterval = 200 * time.Millisecond

// ErrNoTimes is the error of the check.
var ErrNoTimes = quorate.Errorf(quorate.CodeInvalid, "an alarm must ring at least once")

// Letter is a message. Previous is the id of the message before it with the same key, or "".
type Letter struct{ Previous string }

var (
	// Letters is the outbox.
	Letters = outbox.New[Letter]("letters")
	// LastLetters has the id of the newest message with each key.
	LastLetters = quorate.NewTable[string, string]("letters.last")
)

// ruleParts declares r.Alarms, and returns its parts and those of the outbox.
func (r *Release) ruleParts() []quorate.Part {
	r.Alarms = quorate.NewTable[string, Alarm]("alarms")
	parts := []quorate.Part{r.Alarms, AlarmRings, LastLetters}
	if !r.HasRules() {
		return parts
	}
	check := quorate.Check(r.Alarms, "alarms.times", func(_ string, a Alarm) error {
		if a.Times < 1 {
			return ErrNoTimes
		}
		return nil
	})
	r.RingsLeft = quorate.NewMultiTotals(r.Alarms, "alarms.left", func(_ string, a Alarm, add func(int64, int64)) {
		for ring := range a.Times {
			add(ring/2, 1)
		}
	})
	due := func(_ string, a Alarm) (time.Time, bool) { return a.At, true }
	faulted := new(sync.Map)
	ring := func(tx *quorate.Tx, name string, a Alarm) error { return r.ring(tx, name, a, faulted) }
	return append(parts, Letters, check, r.RingsLeft, quorate.Schedule(r.Alarms, "alarms.ring", due, ring))
}

// ring is the function of the schedule. faulted is the set of the alarms whose fault has happened.
func (r *Release) ring(tx *quorate.Tx, name string, a Alarm, faulted *sync.Map) error {
	rings, _ := AlarmRings.Get(tx, name)
	rings.Count += min(a.Times, 1) // a release without the check may have stored no times
	rings.Early = rings.Early || tx.Now().Before(a.At)
	for otherName, other := range r.Alarms.Range(tx) {
		if other.Fault == NoFault && other.At.Before(a.At) {
			rings.Overtook = otherName
		}
	}
	AlarmRings.Put(tx, name, rings)
	_, again := faulted.LoadOrStore(name+a.At.String(), true)
	switch {
	case a.Fault == StaysOnce && !again:
	case a.Times > 1:
		r.Alarms.Put(tx, name, Alarm{a.At.Add(alarmInterval), a.Times - 1, a.Fault})
	default:
		r.Alarms.Delete(tx, name)
	}
	if a.Fault == FailsAlways || a.Fault == FailsOnce && !again {
		return errors.New("the alarm is broken")
	}
	return nil
}
