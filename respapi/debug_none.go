//go:build !quoratedebug

package respapi

const debugBuild = false

// debugged does nothing: DEBUG is only in builds for tests.
func (*conn) debugged([][]byte) bool { return false }
