//go:build unix

package migrate

import (
	"io/fs"
	"os"
	"syscall"
)

// keepOwner gives the new files to the user who ran the node, if root migrates them. Only their owner can read them.
func keepOwner(dir directory) error {
	info, err := dir.fs.Stat(dir.join(identityFile))
	if err != nil {
		return err
	}
	old, ok := info.Sys().(*syscall.Stat_t)
	if !ok || os.Geteuid() != 0 || old.Uid == 0 {
		return nil
	}
	// That user can write to the directory, so links in it must not lead outside.
	root, err := os.OpenRoot(dir.path)
	if err != nil {
		return err
	}
	defer root.Close()
	if err := root.Lchown(lockFile, int(old.Uid), int(old.Gid)); err != nil {
		return err
	}
	return fs.WalkDir(root.FS(), stagingDir, func(path string, _ fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		return root.Lchown(path, int(old.Uid), int(old.Gid))
	})
}
