package sim_test

// check is a rule that follows from one promise. It judges evidence of type E, which its caller has gathered from
// outside the nodes.
type check[E any] struct {
	name string
	// promise is a number in the list of docs/internals/testing.md.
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
	w.fail(c.name, "%s, but: %+v", c.rule, evidence)
	return false
}
