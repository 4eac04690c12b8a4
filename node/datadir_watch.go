package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

// A process goes on writing to its open files when they are removed, or when their directory is renamed,
// replaced or hidden by a mount. Writes succeed, and are gone at the next start. So a node checks
// regularly that the path of its data directory still leads to its own files.

const (
	// watchInterval is how often the node checks: two checks, recheckDelay apart, find missing files
	// within 600 ms.
	watchInterval = 500 * time.Millisecond
	// recheckDelay is when it checks again after a file seemed to be missing. On some systems a file
	// is away for a moment while another one takes its name.
	recheckDelay = 100 * time.Millisecond
	// watchPatience is how long a node that closes waits for a disk that does not answer.
	watchPatience = time.Second
)

// watchDirectory stops the node when its data directory is not in place any more, until ctx ends. A slow
// disk blocks nothing else.
func (n *Node) watchDirectory(ctx context.Context) {
	missing := ""
	for {
		wait := watchInterval
		if missing != "" {
			wait = recheckDelay
		}
		if !backoff.Sleep(ctx, wait) {
			return
		}
		checked := make(chan string, 1)
		go func() { checked <- cmp.Or(n.dir.missingIdentity(), n.replica.Data().Missing()) }()
		select {
		case now := <-checked:
			if now != "" && missing != "" {
				n.fail(fmt.Errorf("data directory %s: %s was removed or replaced while the node ran, so no further writes would be saved; "+
					"put the directory back before you start the node again", n.config.Dir, now))
				return
			}
			missing = now
		case <-ctx.Done():
			select {
			case <-checked:
			case <-time.After(watchPatience):
			}
			return
		}
	}
}

// missingIdentity returns the path of the file with the identity if it is missing or replaced; "" if it is not,
// or if the disk does not tell.
func (d *directory) missingIdentity() string {
	own := d.identity()
	switch id, err := d.load(); {
	case errors.Is(err, os.ErrNotExist), err != nil && !d.isDirectory():
		return d.join(identityFile)
	case err == nil && (id.Node != own.Node || len(id.Starts.Newest) == 0 || id.Starts.Newest[0] != own.Starts.Newest[0]):
		return d.join(identityFile)
	}
	return ""
}

// isDirectory returns false if the path leads to something else.
func (d *directory) isDirectory() bool {
	info, err := d.fs.Stat(d.path)
	return err != nil || info.IsDir()
}
