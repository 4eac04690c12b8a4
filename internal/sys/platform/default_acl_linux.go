package platform

import "syscall"

// hasDefaultACL reports whether a directory has a POSIX ACL for new files.
func hasDefaultACL(dir string) bool {
	size, err := syscall.Getxattr(dir, "system.posix_acl_default", nil)
	return err == nil && size > 0
}
