package engine

// ReplayState is the state below a call that is replayed from a log of release v0.1.0.
type ReplayState interface {
	State
	// Opened is called when the call uses another table than before.
	Opened(table string, counters bool)
	// Failed is called with each error of a table, even if the call handles it.
	Failed(error)
}
