package backup_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
)

const (
	day  = 24 * time.Hour
	week = 7 * day
)

// TestModel lets one backup location live for months. Each seed takes the steps of model_steps_test.go in an
// order of its own, and after each step model_checks_test.go compares the location with the model of
// model_history_test.go. A seed fixes the steps, but not the ids of the nodes or the order of goroutines.
func TestModel(t *testing.T) {
	testkit.Sequential(t)
	taken := make(map[string]bool)
	for seed := range seeds.From(t, testkit.Size[uint64](1, 1, 8)) {
		synctest.Test(t, func(t *testing.T) { newRun(t, seed, taken).takeSteps() })
	}
	kinds := situations()
	for _, s := range steps() {
		kinds = append(kinds, s.name)
	}
	for _, kind := range kinds {
		if !taken[kind] {
			t.Errorf("no seed has had: %s", kind)
		}
	}
}

// Few seeds of TestModel have these two faults together. They last longer than the log is kept.
func TestModel_LockedBucketDamagesUploads(t *testing.T) {
	testkit.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		r := newRun(t, 1, make(map[string]bool))
		r.every = time.Hour
		r.found()
		r.setPolicy(policy{lock: day})
		r.storeFault(damagesUploads)
		r.someWrites()
		r.pass(2 * time.Hour)
		r.current.setFault(damagesUploads)
		for range 9 {
			r.write(r.current, 3)
			time.Sleep(time.Minute)
		}
		r.heal(r.current)
		r.someWrites()
	})
}

// After an outage that has outlasted the window, the clocks may be wrong. Deletion pauses, and then continues.
func TestModel_OutageOutlastsTheWindow(t *testing.T) {
	testkit.Sequential(t)
	synctest.Test(t, func(t *testing.T) {
		r := newRun(t, 1, make(map[string]bool))
		r.every = time.Hour
		r.found()
		r.pass(2 * time.Hour)
		r.someWrites()
		r.stopCleanly(r.current)
		r.passWindow()
		r.restart(r.current)
		r.someWrites()
		if deleted := r.current.used().deleted; len(deleted) > 0 {
			r.fail("pause", "%v were deleted immediately after the outage", deleted)
		}
		r.quietWeeks()
	})
}

// run is one seed of TestModel.
type run struct {
	*site
	*model
	seed uint64
	// random decides what a step does, and samples which keys are written and which moments are checked. They
	// are separate because the number of writes and checks depends on the ids of the nodes.
	random, samples *rand.Rand
	// taken has the steps and situations that any seed has had.
	taken map[string]bool
	every time.Duration
	// strict is true while the bucket refuses to replace some files, and locks while it also refuses to delete them.
	strict, locks bool
	// deletionPaused is true from a restart after an outage that has outlasted the window until passWindow.
	deletionPaused bool
	// settled is the time of the bubble before which all writes are promised to be in the location.
	settled time.Time
	// reader is the client of the bucket with which the checks restore. It has no faults.
	reader *memStore
	// checked has the points that were restored, and whether they were promised then.
	checked map[backup.Point]bool
	// states has the result of each stream that was restored.
	states           map[string]rows
	restores, writes int
	// journal says what has happened, for the report of a failure.
	journal []string
}

func newRun(t *testing.T, seed uint64, taken map[string]bool) *run {
	s := newSite(t)
	r := &run{
		site: s, seed: seed, taken: taken, reader: s.bucket.client(),
		random: rand.New(rand.NewPCG(seed, 0)), samples: rand.New(rand.NewPCG(seed, 1)),
		checked: make(map[backup.Point]bool), states: make(map[string]rows),
	}
	r.model = &model{now: s.now, keep: pick(r.random, []time.Duration{2 * day, week, 30 * day})}
	s.skipped.Store(int64(time.Until(time.Date(2027+r.random.IntN(30), 1, 1, 0, 0, 0, 0, time.UTC))))
	return r
}

func (r *run) now() time.Time { return r.site.now() }

func (r *run) takeSteps() {
	began := r.now()
	defer func() {
		if r.t.Failed() {
			r.report()
		}
	}()
	// With the default interval, most moments are restored from the log. The short one makes many backups.
	intervals := testkit.Size([]time.Duration{time.Second, 2 * time.Second}, []time.Duration{time.Hour, 2 * time.Second})
	r.random.Shuffle(2, func(i, j int) { intervals[i], intervals[j] = intervals[j], intervals[i] })
	r.every = intervals[0]
	r.found()
	deck := steps()
	r.random.Shuffle(len(deck), func(i, j int) { deck[i], deck[j] = deck[j], deck[i] })
	for i, s := range deck {
		if i == len(deck)/2 {
			r.changeInterval(intervals[1])
		}
		r.random = rand.New(rand.NewPCG(r.seed, uint64(2+i)))
		r.note("STEP %s", s.name)
		r.drawPolicy(rand.New(rand.NewPCG(^r.seed, uint64(i))))
		r.resize(s.members)
		s.take(r)
		r.someWrites()
		r.count(s.name, true)
	}
	r.checkAll()
	synctest.Wait()
	if open := r.reader.used().open; open != 0 {
		r.fail("leak", "restores have left %d files open", open)
	}
	r.t.Logf("seed %d: %d days, %d histories, %d writes, %d restores of which %d differ",
		r.seed, r.now().Sub(began)/day, len(r.all), r.writes, r.restores, len(r.states))
}

// drawPolicy decides whether the bucket replaces files during a step. A lock ends before a file leaves the window.
func (r *run) drawPolicy(random *rand.Rand) {
	r.setPolicy(pick(random, []policy{{}, {}, {}, {versions: 1}, {versions: 6}, {lock: day}}))
}

func (r *run) setPolicy(p policy) {
	r.locks = p.lock > 0
	r.strict = r.locks || p.versions > 0
	p.refusal = backup.ErrLocked
	r.note("the bucket locks files for %v, and limits their versions to %d", p.lock, p.versions)
	r.bucket.setPolicy(p)
}

// count notes whether a kind of step or a situation has occurred.
func (r *run) count(kind string, occurred bool) { r.taken[kind] = r.taken[kind] || occurred }

const noteTime = "2006-01-02T15:04:05.000"

func (r *run) note(format string, args ...any) {
	r.journal = append(r.journal, r.now().Format(noteTime)+" "+fmt.Sprintf(format, args...))
}

// fail ends the run because a check has failed.
func (r *run) fail(check, format string, args ...any) {
	r.t.Helper()
	r.t.Fatalf("check %s: %s", check, fmt.Sprintf(format, args...))
}

// report logs what has led to a failure.
func (r *run) report() {
	r.t.Logf("seed %d, every %v, keep %v; again with -seed=%[1]d -seeds=1\n%[4]s", r.seed, r.every, r.keep, strings.Join(r.journal, "\n"))
	var files []string
	for name, f := range r.bucket.contents() {
		line := f.stored.Format(noteTime) + " " + name
		if strings.HasSuffix(name, ".json") {
			line += " " + strings.Join(strings.Fields(string(f.data)), "")
		}
		files = append(files, line)
	}
	slices.Sort(files)
	r.t.Logf("the location:\n%s", strings.Join(files, "\n"))
	for _, h := range r.all[max(0, len(r.all)-2):] {
		lines := strings.SplitAfter(h.log.String(), "\n")
		r.t.Logf("the log of %s ends with:\n%s", h.name, strings.Join(lines[max(0, len(lines)-10):], ""))
	}
}

func (r *run) describe(at backup.Point) string {
	text := "the newest state"
	if at.Index > 0 {
		text = fmt.Sprint("entry ", at.Index)
	} else if !at.Time.IsZero() {
		text = at.Time.Format(noteTime)
	}
	if at.History != "" {
		text += " of " + r.find(at.History).name
	}
	return text
}

func pick[T any](random *rand.Rand, from []T) T { return from[random.IntN(len(from))] }

func (r *run) chance() bool { return r.random.IntN(2) == 0 }

// between returns a random duration.
func (r *run) between(least, most time.Duration) time.Duration {
	return least + time.Duration(r.random.Int64N(int64(most-least)))
}

// The times below are those that docs/operate/backups.md and schedule.go promise, with a little more for polls.

func (r *run) heartbeat() time.Duration { return min(r.every, 15*time.Second) }

// lag is how long a write takes to be restorable.
func (r *run) lag() time.Duration { return min(r.every, time.Minute) + r.heartbeat() + time.Second }

// silence is how long a cluster waits before it takes over from one that has not stopped cleanly.
func (r *run) silence() time.Duration { return 5*r.heartbeat() + 2*time.Second }

// deletionPause is how long a cluster deletes nothing after an outage that has outlasted the window.
func (r *run) deletionPause() time.Duration { return min(r.every, time.Hour) }

// pass lets a quiet time pass.
func (r *run) pass(d time.Duration) {
	r.note("%v pass", d.Round(time.Second))
	r.skip(d)
}

// passWindow lets more time pass than backups are kept.
func (r *run) passWindow() {
	if r.deletionPaused {
		// Real weeks would end the pause. Skipped weeks do not, because the timers of a scheduler follow the time of the bubble.
		time.Sleep(r.deletionPause())
		r.deletionPaused = false
	}
	r.pass(r.keep + r.between(2*time.Hour, 3*week))
}

// settle waits until all that the running rightful clusters have done so far must be restorable, and checks it.
func (r *run) settle() {
	until := r.now()
	r.settled = time.Now()
	time.Sleep(r.lag())
	r.current.promiseUntil(until)
	if r.rival != nil {
		r.rival.promiseUntil(until)
	}
	r.check()
	if r.rival == nil {
		r.checkWorking(r.current, until)
	}
}

// write sets or deletes some keys.
func (r *run) write(h *history, count int) {
	for range count {
		key := fmt.Sprint("k", r.samples.IntN(5))
		next := maps.Clone(h.newest().rows)
		if next[key] != "" && len(next) > 2 && r.samples.IntN(4) == 0 {
			delete(next, key)
			r.commit(h, next, func() {
				_, err := quorate.Do(r.context(), h.leader().node, kv.Delete{Key: kv.Key(key)})
				r.must("delete "+key, err)
			})
		} else {
			next[key] = fmt.Sprintf("v%05d", r.writes)
			r.commit(h, next, func() { h.put(key, next[key]) })
		}
	}
}

// commit makes a write that leads to a state. The pauses make the moments before and after it distinct.
func (r *run) commit(h *history, next rows, write func()) {
	leader := h.leader()
	time.Sleep(blur + 10*time.Millisecond)
	sent := r.now()
	write()
	h.versions = append(h.versions, version{span{sent, r.now()}, leader.status().AppliedIndex, next})
	r.writes++
	r.note("%s entry %d: %v", h.name, h.newest().index, next)
	r.checkNumbers(h)
	time.Sleep(blur + 10*time.Millisecond)
}

// begin starts a cluster with production's settings, from a point in the location or empty.
func (r *run) begin(size int, from *backup.Point, root *history, replaces ...string) *history {
	want := expectation{states: []rows{{}}}
	if root != nil {
		r.note("restore %s", r.describe(*from))
		r.checkPoint(*from)
		want = r.expect(*from)
	}
	c := r.newCluster(size, backup.Schedule{Every: r.every, Keep: r.keep, Replaces: replaces})
	c.from = from
	began := r.now()
	c.start(c.members...)
	c.from = nil
	h := r.adopt(c, root, began, want)
	if size > 1 {
		c.awaitVoters()
	}
	return h
}

// adopt adds a cluster that has just begun to the model. A nil root means that it began empty.
func (r *run) adopt(c *cluster, root *history, began time.Time, want expectation) *history {
	h := &history{cluster: c, name: fmt.Sprint("h", len(r.all)), id: c.id(), root: root, runs: []span{{r.now(), never}}}
	if root == nil {
		h.root = h
	}
	h.versions = []version{{at: span{began, r.now()}, rows: c.rows()}}
	r.all = append(r.all, h)
	r.note("%s begins as %s with %d members: %v", h.name, h.id, len(c.members), h.newest().rows)
	if !want.allows(h.newest().rows) {
		r.fail("state", "%s begins with %v; want one of %v", h.name, h.newest().rows, want.states)
	}
	r.checkFirstNumbers(h)
	return h
}

// takeOver makes a new cluster the current one after a wait.
func (r *run) takeOver(h *history, wait time.Duration) {
	h.rightful = true
	time.Sleep(wait + 2*time.Second)
	h.promiseFrom(r.now())
	r.current = h
	r.note("%s is current", h.name)
}

// halt ends the run of a cluster in the model.
func (r *run) halt(h *history) { h.runs[len(h.runs)-1].to = r.now() }

// stopCleanly stops all members of a cluster: together, or one by one in any order.
func (r *run) stopCleanly(h *history) {
	members := h.running()
	until := r.now()
	r.halt(h)
	if r.chance() {
		r.note("%s stops", h.name)
		h.stop(members...)
	} else {
		r.random.Shuffle(len(members), func(i, j int) { members[i], members[j] = members[j], members[i] })
		for _, m := range members {
			r.note("%s stops %s, a %s", h.name, m.name, m.status().Role)
			h.stop(m)
		}
	}
	// The majority ended at some time during the stop. The empty run extends only the life of the cluster.
	h.runs = append(h.runs, span{r.now(), r.now()})
	if h.rightful {
		h.promiseUntil(until)
	}
}

// cutPower crashes all members of a cluster.
func (r *run) cutPower(h *history) {
	r.note("%s loses power", h.name)
	h.crash(h.running()...)
	r.halt(h)
}

// restart starts the members of a halted cluster again.
func (r *run) restart(h *history) { r.restartWith(h, healthy) }

func (r *run) restartWith(h *history, f fault) {
	r.note("%s starts again", h.name)
	if h.rightful && r.now().Sub(h.safe()) > r.keep {
		r.deletionPaused = true
	}
	h.runs = append(h.runs, span{r.now(), never})
	for _, m := range h.members {
		h.launch(m)
	}
	h.setFault(f)
	h.start()
	time.Sleep(2 * time.Second) // see site.skip
}

// anySize returns a number of members. Three take ten times the CPU time of one while they idle.
func (r *run) anySize() int {
	if r.every == time.Hour {
		return pick(r.random, testkit.Size([]int{1}, []int{1}, []int{1, 1, 3}))
	}
	return pick(r.random, testkit.Size([]int{1}, []int{1, 1, 3}))
}

// resize gives the current cluster a number of members; any for 0.
func (r *run) resize(size int) {
	if size == 0 {
		size = r.anySize()
	}
	c := r.current.cluster
	if len(c.members) == size {
		return
	}
	r.note("%s changes to %d members", r.current.name, size)
	for len(c.members) < size {
		c.start(c.add())
	}
	c.awaitVoters()
	for len(c.members) > size {
		c.remove(pick(r.random, c.members))
	}
}

// remove removes a running member from the cluster.
func (c *cluster) remove(m *member) {
	if c.leader() == m {
		c.makeLeader(without(c.members, m)[0])
	}
	c.must("remove "+m.name, c.leader().node.RemoveMember(c.context(), m.name))
	c.crash(m)
	c.forget(m)
}
