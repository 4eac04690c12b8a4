package sim_test

import (
	"fmt"
	"path/filepath"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/test/sim/incident"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Without -seeds or -duration, a run has a fixed number of incidents.
const incidentsSmall, incidentsFull = 12, 150

func TestIncidents(t *testing.T) {
	queue := newSeedQueue(t, testkit.Size(incidentsSmall, incidentsFull))
	queue.drain(t, func(t *testing.T, seed uint64) {
		w := runIncident(t, seed)
		if len(w.Findings()) == 0 {
			return
		}
		found, dir := w.Findings()[0], filepath.Join(*failuresFlag, fmt.Sprint("incident-", seed))
		if !*keepGoingFlag && (*checkFlag == "" || found.Check == *checkFlag) {
			queue.stop()
		}
		if err := (result{sim: w}).writeArtifacts(dir, ""); err != nil {
			t.Error(err)
		}
		t.Errorf("%v\n%v\nrun it again: go test ./internal/test/sim -run '^TestIncidents$' -count=1 -seed=%d -seeds=1\nits files are in %s",
			found, incident.NewStory(seed), seed, dir)
	})
}

// runIncident runs the story of a seed. A bubble that does not end is a failure too.
func runIncident(t *testing.T, seed uint64) (w *world.World) {
	defer func() {
		if failure := recover(); failure != nil {
			w.AddFinding(world.Finding{Check: "leaks", Message: fmt.Sprint(failure)})
		}
	}()
	synctest.Test(t, func(*testing.T) {
		w = world.New(incident.Plan(seed))
		incident.Run(w)
		w.Length.Store(int64(w.Now()))
		w.Cancel()
		time.Sleep(plan.CommandTimeMax)
	})
	return w
}
