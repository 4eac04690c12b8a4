package bridge

import "github.com/quorate/quorate"

// IsWatch reports whether some calls are the step of a watch, which is always alone.
func IsWatch(s *quorate.Service, calls []quorate.Call) bool {
	if len(calls) != 1 {
		return false
	}
	op, ok := Lookup(s, &calls[0])
	return ok && WatchedTable(op) != ""
}

// ShowAs makes a watch show its rows in JSON as the results of a function, and only to users who may also call
// another operation.
func ShowAs[V any](watch quorate.Operation, show func(V) quorate.Value, needs string) quorate.Operation {
	hooks.ShowAs(&watch, show, needs)
	return watch
}
