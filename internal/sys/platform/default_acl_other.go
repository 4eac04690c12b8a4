//go:build !linux && !windows

package platform

// hasDefaultACL returns false: on macOS, the mode of a file does not limit the ACL that it inherits.
func hasDefaultACL(string) bool { return false }
