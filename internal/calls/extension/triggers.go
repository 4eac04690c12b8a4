package extension

// The names of the triggers of the library. Package leaderjob does not pace them: locks wait for the first, and the
// second frees disk space and has pauses of its own.
const (
	SessionTrigger   = "lease.expire"
	CollectorTrigger = "collections.free"
)
