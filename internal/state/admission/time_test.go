package admission_test

import (
	"testing"
	"time"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/admission"
)

// A call that has run into its time limit is not run again for a minute while others write. Other calls of its
// client are, until three have done so.
func TestAdmit_RunawayCall_IsNotRepeated(t *testing.T) {
	l := newLeader(admission.Config{})
	for i, step := range []struct {
		after             time.Duration
		script            string
		endless, admitted bool
	}{
		{0, "a", true, true},
		{50 * time.Second, "a", true, false},
		{0, "fast", false, true},
		{0, "b", true, true},
		{0, "c", true, true},
		{0, "d", true, false},
		{2 * time.Minute, "a", true, true},
	} {
		l.pass(step.after)
		l.begin(from("polite"))
		call := from("greedy")
		bridge.Raw(&call).Args = [][]byte{[]byte(step.script)}
		e := l.begin(call)
		err := e.Admit(&call)
		if step.admitted && err != nil || !step.admitted && !isOverloaded(err) {
			t.Errorf("step %d: got %v, want admitted = %v", i, err, step.admitted)
		}
		if err == nil && step.endless {
			e.ChargeRunaway(&call)
		}
	}
}
