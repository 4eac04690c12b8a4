package quoratetest

import (
	"fmt"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/legacy"
)

// runsEach is how often a call runs on the same state. Four runs over a map of two keys agree once
// in eight calls.
const runsEach = 4

// repeater runs calls several times on the same state, and compares their effects. It is the
// core.State of those calls.
type repeater struct {
	core.State
	service *quorate.Service
	at      core.ApplyContext
	seed    uint64
	// effects describes each write of the current run, and then its result.
	effects []string
}

func newRepeater(t testing.TB, service *quorate.Service, seed uint64) *repeater {
	t.Helper()
	state, at := bridge.StateOf(NewTx(t, service))
	return &repeater{State: state, service: service, at: at, seed: seed}
}

// repeat runs a call, and returns an error if its effects differ from want. If want is nil, the
// first run sets it. The state keeps the writes of the last run, unless the call failed.
func (r *repeater) repeat(call quorate.Call, runs int, want *[]string) error {
	r.at.Revision++
	call, err := legacy.Replayed(r.service, call, r.at.Revision, r.seed)
	if err != nil {
		return err
	}
	for run := 1; run <= runs; run++ {
		restore := r.Savepoint()
		if failed := r.run(&call); failed || run < runs {
			restore()
		}
		if *want == nil {
			*want = r.effects
		}
		// Only the last effect is a result, so lists of different lengths differ within the shorter one.
		for i := range min(len(*want), len(r.effects)) {
			if (*want)[i] != r.effects[i] {
				return fmt.Errorf("%s is not deterministic: on the same state one run %.200s, and another run %.200s", describe(call), (*want)[i], r.effects[i])
			}
		}
	}
	return nil
}

func (r *repeater) run(call *quorate.Call) (failed bool) {
	r.effects = nil
	op, _ := bridge.Lookup(r.service, call)
	var value quorate.Value
	var err error
	if op.Writes() {
		value, err = bridge.Operation(op).Run(bridge.Handle(&bridge.NewTx(r.service, r, r.at).View), bridge.Raw(call).Args)
	} else {
		value, err = bridge.Operation(op).Run(bridge.Handle(bridge.NewView(r.service, r, r.at)), bridge.Raw(call).Args)
	}
	if err != nil {
		r.record("failed with %s: %v", quorate.CodeOf(err), err)
	} else {
		r.record("returned %s %v", value.Kind(), value)
	}
	return err != nil
}

func (r *repeater) record(format string, args ...any) {
	r.effects = append(r.effects, fmt.Sprintf(format, args...))
}

// Set implements core.State, like the methods below.
func (r *repeater) Set(key, value []byte) {
	r.record("set %q to %q", key, value)
	r.State.Set(key, value)
}

func (r *repeater) Replace(key, value []byte) {
	r.record("replaced %q by %q", key, value)
	r.State.Replace(key, value)
}

func (r *repeater) SetExpiry(key []byte, end logtime.Time) {
	r.record("let %q expire at %v", key, end.Date(r.at.Offset))
	r.State.SetExpiry(key, end)
}

func (r *repeater) Delete(key []byte) {
	r.record("deleted %q", key)
	r.State.Delete(key)
}
