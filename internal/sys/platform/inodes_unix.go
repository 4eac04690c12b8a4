//go:build linux || darwin || freebsd

package platform

import "golang.org/x/sys/unix"

func systemInodes(dir string) Inodes {
	var stat unix.Statfs_t
	if unix.Statfs(dir, &stat) != nil {
		return Inodes{}
	}
	inodes := Inodes{Free: int64(stat.Ffree), Total: int64(stat.Files)}
	if !inodes.isValid() {
		return Inodes{}
	}
	return inodes
}
