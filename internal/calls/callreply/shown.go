// Package callreply prepares a reply for its caller: it charges the caller's memory, and applies the marshaling methods of
// the result.
package callreply

import "github.com/quorate/quorate"

// Shown returns a result as the APIs show it. The error is that of a marshaler, which runs after the call has
// taken effect.
func Shown(result quorate.Value) (quorate.Value, error) {
	shown, err := result.Shown()
	return shown, NotShown(err)
}

// NotShown returns the error of a call whose result a marshaler has refused; nil for nil.
func NotShown(err error) error {
	if err == nil {
		return nil
	}
	return &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "the call succeeded, but its result cannot be shown: " + err.Error()}
}
