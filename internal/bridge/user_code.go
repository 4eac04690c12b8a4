package bridge

import "github.com/quorate/quorate"

// Functions for the guard that engine.Hooks describes.
var (
	OpenTx    = hooks.OpenTx
	OpenView  = hooks.OpenView
	EndView   = hooks.EndView
	BeginSpan = hooks.BeginSpan
	EndSpan   = hooks.EndSpan
	Isolate   = hooks.Isolate
	ViewOf    = hooks.ViewOf
	ScanState = hooks.ScanState
	UserCode  = hooks.UserCode
)

// RunsUserCode reports whether a call may run code of the user. The service may be nil.
func RunsUserCode(s *quorate.Service, call *quorate.Call) bool {
	if s == nil {
		return true
	}
	op, known := Lookup(s, call)
	return !known || UserCode(op) != 0
}
