package sim_test

import (
	"fmt"
)

// check is a rule that follows from one promise. It judges evidence of type E, which its caller has gathered from
// outside the nodes.
type check[E any] struct {
	name string
	// promise is a number in the list of docs/TESTING.md.
	promise int
	// rule says what must hold, and holds decides whether it does.
	rule  string
	holds func(E) bool
	// sound and broken are examples that the check must accept and refuse.
	sound, broken E
}

// checkExample lets a test run the examples of a check of any type.
type checkExample struct {
	name          string
	promise       int
	sound, broken func(*simulation) bool
}

var checkExamples []checkExample

func newCheck[E any](c check[E]) check[E] {
	checkExamples = append(checkExamples, checkExample{
		name: c.name, promise: c.promise,
		sound:  func(w *simulation) bool { return c.on(w, c.sound) },
		broken: func(w *simulation) bool { return c.on(w, c.broken) },
	})
	return c
}

// on judges evidence, records a failure, and reports whether the check holds.
func (c check[E]) on(w *simulation, evidence E) bool {
	if c.holds(evidence) {
		return true
	}
	w.record(finding{c.name, fmt.Sprintf("%s, but: %+v", c.rule, evidence), w.now()}, evidence)
	return false
}

// knownFailure is the signature of a fault of the product that is not fixed yet.
type knownFailure struct {
	name string
	// ends is true if the fault has consequences that would fail other checks, so that the run must end.
	ends    bool
	matches func(w *simulation, evidence any) bool
}

var knownFailures []knownFailure

// The values of knownFailure.ends.
const endsRun, runContinues = true, false

// known registers a signature. E is the evidence of a check, or finding for the checks that call simulation.fail.
func known[E any](name string, ends bool, matches func(w *simulation, evidence E) bool) bool {
	knownFailures = append(knownFailures, knownFailure{name, ends, func(w *simulation, evidence any) bool {
		e, ok := evidence.(E)
		return ok && matches(w, e)
	}})
	return true
}

// tolerate reports whether a finding of a product plan is known, or is a consequence of an earlier finding.
func (w *simulation) tolerate(v finding, evidence any) bool {
	if w.plan.Product == nil {
		return false
	}
	if w.stopped.Load() {
		return true
	}
	for _, k := range knownFailures {
		if k.name == *failOnFlag || !k.matches(w, evidence) {
			continue
		}
		if _, repeated := w.knownFindings.LoadOrStore(k.name, v.String()); !repeated {
			w.logEvent("known failure %s: %v", k.name, v)
		}
		if k.ends {
			w.stop()
		}
		return true
	}
	return false
}
