package quorate

// Retryable reports whether a call that failed with err may be retried: another attempt cannot apply it twice,
// and may succeed, later or through another node. Do and Ask retry automatically until their context ends, so
// Retryable is for the clients of your own protocol.
//
// A call is idempotent if it is a query, or if every attempt has the same id: see Once. Any other call is not
// retryable once its outcome is unknown.
//
// Retryable decides by the code. If an operation itself returns a code such as CodeUnavailable, a retry under
// the same id gets that error again.
func Retryable(err error, idempotent bool) bool {
	unknown := OutcomeUnknown(err)
	if unknown && !idempotent {
		return false
	}
	switch CodeOf(err) {
	case CodeUnavailable, CodeOverloaded, CodeTooStale:
		return true
	case CodeInternal:
		return unknown // the reply was lost in one node, and another node may have it
	}
	return false
}
