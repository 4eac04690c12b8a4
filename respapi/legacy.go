package respapi

// Legacy(v0.1.0): this file has the names of that release that later releases replaced. They stay, so that its programs
// compile.

// Refusal is an error in Redis format.
//
// Deprecated: Use Error.
type Refusal = Error

// Failure returns the reply for an error.
//
// Deprecated: Use ErrorReply.
func Failure(err error) Value { return ErrorReply(err) }
