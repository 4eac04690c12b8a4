package checker

import (
	"cmp"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/service"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

const (
	// timeOfDayErrorMax bounds the error of a date while the clocks are right: they drift, and the product takes 2 s for no error.
	timeOfDayErrorMax = 3 * time.Second
	// clocksNoticed is the time after which all nodes know that the clocks were corrected.
	clocksNoticed = 5 * time.Second
)

// absoluteExpiry is a key that was set to expire at a date, as a query reports it.
type absoluteExpiry struct {
	Err error
	// Date and Left are by how much the reported date and time to live are wrong. Took is the duration of both calls.
	Date, Left, Took time.Duration
}

var expiryCheck = feature.NewCheck(feature.Check[absoluteExpiry]{
	Name: "absolute-expiry", Promise: 2, Rule: "once the clocks are right, a key expires at the date that its call names",
	Holds: func(e absoluteExpiry) bool {
		return e.Err == nil && max(e.Date.Abs(), e.Left.Abs()) <= timeOfDayErrorMax+e.Took
	},
	Sound: absoluteExpiry{Left: time.Second}, Broken: absoluteExpiry{Left: time.Hour},
})

var _ = feature.Register(feature.Feature{
	Name: "absolute-expiry", Class: feature.ClassChecker,
	Run: func(a *feature.Actor) {
		for a.Plan.Has("clock-steps") && a.Think(time.Second) {
			checkAbsoluteExpiry(a)
		}
	},
	Verify: func(a *feature.Actor) {
		if a.Plan.Has("clock-steps") {
			a.Sleep(clocksNoticed)
			checkAbsoluteExpiry(a)
		}
	},
})

// checkAbsoluteExpiry sets a key that expires in an hour, and judges it if the cluster was calm and its clocks were right.
func checkAbsoluteExpiry(a *feature.Actor) {
	began, key, client := a.Now(), kv.Key(a.NewID()), a.Program().Client
	until := time.Now().Add(time.Hour)
	if _, err := quorate.Do(a.Ctx, client, kv.Put{Key: key, Value: values.Int(1), Until: new(until.UnixMilli())}); err != nil {
		return
	}
	life, err := quorate.Ask(a.Ctx, client, kv.TTL{Key: key})
	from := began - clocksNoticed
	if err != nil && quorate.CodeOf(err) != quorate.CodeNotFound || a.Observed().CalmSince > from || !world.StateOf[world.ClockErrors](a.World).NoneSince(from) {
		return
	}
	seen := absoluteExpiry{Err: err, Took: a.Now() - began}
	if err == nil {
		seen.Date, seen.Left = time.UnixMilli(*life.Until).Sub(until), time.Duration(*life.TTL)*time.Millisecond-time.Until(until)
	}
	expiryCheck.On(a.World, seen)
}

// CheckMoments restores a stopped cluster to some times of day, in a plan that steps the clocks. A restore may be refused
// because of the clocks, but not for a moment before their first error, unless other faults may have cost log time.
func CheckMoments(w *world.World, r *rand.Rand) {
	if !w.Plan.Has("clock-steps") {
		return
	}
	alone := slices.Equal(w.Plan.Product.Features, []string{"clock-steps", "scheduled-backups"})
	for range 6 {
		point, ok := DrawRestorePoint(w, r)
		moment := point.At + timeOfDayErrorMax
		later, hasLater := pointAfter(w, moment+timeOfDayErrorMax)
		if !ok || !hasLater {
			continue
		}
		state := RestoredState{Source: fmt.Sprint("the time of day at ", moment), Least: point.Revision, Most: math.MaxUint64}
		if alone { // otherwise an entry may be committed long after its date
			state.Most = later.Revision
		}
		stream, err := backup.OpenAt(w.Ctx, w.BackupLocation(), service.Newer.Name(), backup.Point{Time: w.Began.Add(moment)})
		if err == nil {
			_, state.Revision, state.Err = exportMarks(stream)
			err = cmp.Or(state.Err, stream.Close())
		}
		mayRefuse := !alone || !world.StateOf[world.ClockErrors](w).NoneUntil(later.At)
		if mayRefuse && strings.Contains(fmt.Sprint(err), "clocks") || world.StateOf[DisplacedEntries](w).Explain(err) {
			w.LogEvent("the restore to %s is refused: %v", state.Source, err)
			continue
		}
		state.Err = err
		RestoreCheck.On(w, state)
	}
}

// pointAfter returns the first point from a moment on.
func pointAfter(w *world.World, moment time.Duration) (RestorePoint, bool) {
	points := world.StateOf[restorePoints](w)
	points.mu.Lock()
	defer points.mu.Unlock()
	at := slices.IndexFunc(points.all, func(p RestorePoint) bool { return p.At >= moment })
	if at < 0 {
		return RestorePoint{}, false
	}
	return points.all[at], true
}
