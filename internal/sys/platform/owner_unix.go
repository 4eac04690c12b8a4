//go:build unix

package platform

import (
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"strconv"
	"syscall"
)

// Only the owner of a node's files can read them, so a file of another account would lock the node out. Root therefore
// gives away what it creates. No other account can do that; see CheckOwner.

// ownerMarks is the files whose owner is the owner of the data in a directory. Without them, the directory's owner counts.
// The directory comes last, because a volume often belongs to root.
var ownerMarks = []string{"node.json", "LOCK", "."}

// giveToOwner gives a new file or directory of root to the owner of the data around it, as far as the system allows.
//
// That owner can replace any name in the directory. So the owner and the file are both found through one open directory, and
// a file with another name elsewhere is left alone.
func giveToOwner(name string, isDir bool) {
	if os.Geteuid() != 0 {
		return
	}
	dir, err := os.OpenRoot(filepath.Dir(name))
	if err != nil {
		return
	}
	defer dir.Close()
	base := filepath.Base(name)
	marks := ownerMarks
	if info, err := dir.Stat("."); isDir && (err != nil || info.Mode()&os.ModeSticky != 0) {
		marks = []string{"."} // anyone can put a mark in /tmp
	}
	var owner *syscall.Stat_t
	for _, mark := range marks {
		if info, err := dir.Lstat(mark); err == nil && mark != base {
			owner = info.Sys().(*syscall.Stat_t)
			break
		}
	}
	if owner == nil || owner.Uid == 0 {
		return
	}
	open := func() (*os.File, error) { return dir.OpenFile(base, os.O_RDONLY|syscall.O_NONBLOCK, 0) }
	file, err := open()
	if err != nil {
		return
	}
	defer file.Close()
	info, err := file.Stat()
	if err != nil {
		return
	}
	before := info.Sys().(*syscall.Stat_t)
	if before.Uid != 0 || before.Nlink > 1 && !info.IsDir() || file.Chown(int(owner.Uid), int(owner.Gid)) != nil {
		return
	}
	if again, err := open(); err == nil {
		_ = again.Close()
	} else if os.IsPermission(err) { // the root of a container may lack the right to use the files of others
		_ = file.Chown(0, int(before.Gid))
	}
}

// CheckOwner returns an error if the new files of this process would lock the owner of a data directory out.
func CheckOwner(dir string) error {
	if owner, found := ownerOf(dir); found && owner != 0 && os.Geteuid() != 0 {
		return OtherOwner(dir)
	}
	return nil
}

// OtherOwner returns an error with the next step if a data directory belongs to another account, and otherwise nil.
func OtherOwner(dir string) error {
	self := os.Geteuid()
	owner, found := ownerOf(dir)
	if !found || owner == self {
		return nil
	}
	return fmt.Errorf("its data belongs to the account %s, and this process runs as %s: run it as the owner or as root; "+
		"if the node is to run as %[2]s, give that account the directory with chown -R", accountName(owner), accountName(self))
}

func ownerOf(dir string) (uid int, found bool) {
	for _, mark := range ownerMarks {
		if info, err := os.Stat(filepath.Join(dir, mark)); err == nil {
			return int(info.Sys().(*syscall.Stat_t).Uid), true
		}
	}
	return 0, false
}

func accountName(uid int) string {
	if account, err := user.LookupId(strconv.Itoa(uid)); err == nil {
		return account.Username
	}
	return strconv.Itoa(uid)
}
