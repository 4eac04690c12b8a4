package job

import (
	"fmt"
	"strings"
	"time"
)

// A wait for processes has no limit, so the standard error of the job gets one line that names them.
const (
	noticeOutlived = "the command has exited, but the lock is held until these processes of its job exit too: %s; " +
		"end them, or start them outside the lock\n"
	noticeUnkilled = "the job is no longer protected by its lock, and these processes could not be killed: %s; " +
		"kill them as their owner or as root\n"

	// noticeDelay is how long a wait lasts before its notice.
	noticeDelay = 3 * time.Second
	// noticeNamesMax is how many processes a notice names.
	noticeNamesMax = 10
)

// notice returns the line for some results of describeProcess; nothing if there are none.
func notice(format string, names []string) []byte {
	if len(names) == 0 {
		return nil
	}
	list := strings.Join(names[:min(len(names), noticeNamesMax)], ", ")
	if len(names) > noticeNamesMax {
		list += fmt.Sprintf(" and %d more", len(names)-noticeNamesMax)
	}
	return fmt.Appendf(nil, format, list)
}

// describeProcess quotes the name, which may have control characters.
func describeProcess(pid int, name string) string {
	if name == "" {
		return fmt.Sprintf("%d (hidden)", pid)
	}
	return fmt.Sprintf("%d %.64q", pid, name)
}
