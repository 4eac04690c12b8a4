package resp

// Settled takes the place of an error where a command needs no call, because its reply follows from its arguments.
type Settled struct{ Reply Value }

// Error implements error.
func (*Settled) Error() string { return "the command needs no call" }
