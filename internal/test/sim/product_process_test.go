package sim_test

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Each product plan runs in a process of its own. A panic in a node or a halt of virtual time is then one finding, and
// the heap, the memory limit and the CPU time belong to one plan.

// selectionVariable passes a selection as JSON to such a process.
const selectionVariable = "QUORATE_SIM_SELECTION"

// reportPrefix begins the line of output that has the report.
const reportPrefix = "report: "

// report is the result of one product plan.
type report struct {
	// Check and Message describe the first finding. They are empty if there is none.
	Check, Message string
	// Stopped means that the run has ended early, before the checks of its history.
	Stopped bool
	// Active lists the features that had an effect, and Logged the messages that the product has logged.
	Active, Logged []string
	Virtual, CPU   time.Duration
}

// runSelection runs a plan in a new process. A failure, or the only seed of a run, leaves its files in dir.
func runSelection(t *testing.T, s feature.Selection, dir string) (r report) {
	encoded, _ := json.Marshal(s) // it has only numbers and strings
	command := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^TestProduct$", "-failures="+dir, fmt.Sprint("-seeds=", seeds.Count()))
	command.Env = append(os.Environ(), selectionVariable+"="+string(encoded), "GOMAXPROCS=1", "GOGC=200")
	output, err := command.CombinedOutput()
	_, line, _ := bytes.Cut(output, []byte(reportPrefix))
	if err := cmp.Or(err, json.NewDecoder(bytes.NewReader(line)).Decode(&r)); err != nil && r.Check == "" {
		r.Check, r.Message = "crash", fmt.Sprintf("check: crash: the process ended with %v:\n%.3000s", err, output)
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, "output.txt"), output, 0o644)); err != nil {
			t.Error(err)
		}
	}
	if state := command.ProcessState; state != nil {
		r.CPU = state.UserTime() + state.SystemTime()
	}
	return r
}

// runInThisProcess runs the plan that runSelection has passed, prints its report, and ends the process.
func runInThisProcess(t *testing.T, encoded string) {
	var s feature.Selection
	if err := json.Unmarshal([]byte(encoded), &s); err != nil {
		t.Fatal(err)
	}
	started, ended := make(chan *world.World, 1), make(chan result, 1)
	go func() { ended <- runPlanWith(t, feature.NewPlan(s), func(w *world.World) { started <- w }) }()
	r := awaitResult(<-started, ended)
	summary := summarize(r.sim)
	if summary.Check != "" || seeds.Count() == 1 {
		if err := r.writeArtifacts(*failuresFlag, ""); err != nil {
			summary.Message += fmt.Sprintf("\nits files could not be written: %v", err)
		}
	}
	line, _ := json.Marshal(summary) // it has only numbers and strings
	fmt.Printf("%s%s\n", reportPrefix, line)
	os.Exit(0) // after a failure, goroutines of the run may be stuck
}

// haltMax is for how long, in real time, virtual time may stand still.
const haltMax = testkit.Timeout

// runMax is far more virtual time than all limits of a run add up to.
const runMax = 2 * time.Hour

// awaitResult waits outside the bubble until a run has ended or failed, or its virtual time has halted.
func awaitResult(w *world.World, ended <-chan result) result {
	for seen, moved := int64(0), time.Now(); time.Since(moved) < haltMax; {
		select {
		case r := <-ended:
			return r
		case <-time.After(50 * time.Millisecond):
		}
		if w.Stopped.Load() && !w.Checking.Load() {
			return result{sim: w}
		}
		if now := w.Reached.Load(); now > int64(runMax) {
			w.AddFinding(world.Finding{Check: "progress", Message: "the run does not end", At: runMax})
			return result{sim: w}
		} else if now != seen || w.Checking.Load() { // the checks after the run have their own limit
			seen, moved = now, time.Now()
		}
	}
	w.AddFinding(world.Finding{Check: "halt", Message: "virtual time stands still: a goroutine spins, or waits for a mutex", At: time.Duration(w.Reached.Load())})
	return result{sim: w}
}

func summarize(w *world.World) report {
	r := report{Stopped: w.Stopped.Load(), Active: feature.Active(w), Virtual: time.Duration(w.Reached.Load())}
	for message := range w.Logged.Range {
		r.Logged = append(r.Logged, message.(string))
	}
	if all := w.Findings(); len(all) > 0 {
		r.Check, r.Message = all[0].Check, all[0].String()
	}
	return r
}
