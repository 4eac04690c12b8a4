package httpserver

// Refusal is the error of a request that is known to have had no effect, such as one that reached no handler. Package httpapi
// writes it with the outcome not_applied, which it cannot claim for the errors of other handlers.
type Refusal struct{ Err error }

// Error implements error.
func (r Refusal) Error() string { return r.Err.Error() }

// Unwrap returns Err.
func (r Refusal) Unwrap() error { return r.Err }
