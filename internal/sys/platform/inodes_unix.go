//go:build linux || darwin || freebsd

package platform

import "golang.org/x/sys/unix"

func systemInodes(dir string) Inodes {
	var stat unix.Statfs_t
	if unix.Statfs(dir, &stat) != nil || int64(stat.Files) <= 0 { // btrfs has no fixed number
		return Inodes{}
	}
	return Inodes{Free: int64(stat.Ffree), Total: int64(stat.Files)}
}
