package internal

import "github.com/quorate/quorate"

// Functions for users' own types that engine.Hooks describes. Each Executor applies WithTypes.
var (
	WithTypes    = hooks.WithTypes
	HiddenFields = hooks.HiddenFields
)

// Shown returns a result as the APIs show it. The error is that of a marshaler, which runs after the call has
// taken effect.
func Shown(result quorate.Value) (quorate.Value, error) {
	shown, err := result.Shown()
	if err != nil {
		return shown, &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: "the call succeeded, but its result cannot be shown: " + err.Error()}
	}
	return shown, nil
}
