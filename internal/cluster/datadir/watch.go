package datadir

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/cadence"
	"github.com/quorate/quorate/internal/replication/localdata"
)

// A process continues to write to its open files when they are removed, or when their directory is renamed,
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

// Watch returns an error when the directory or its data is removed or replaced, and nil when ctx ends. A slow disk blocks
// nothing else.
func (d *Dir) Watch(ctx context.Context, data *localdata.Data) error {
	missing := ""
	var identity []byte
	for {
		wait := cadence.Until(watchInterval)
		if missing != "" {
			wait = recheckDelay
		}
		if !backoff.Sleep(ctx, wait) {
			return nil
		}
		checked := make(chan string, 1)
		go func() { checked <- cmp.Or(d.missingIdentity(&identity), data.Missing()) }()
		select {
		case now := <-checked:
			if now != "" && missing != "" {
				return fmt.Errorf("data directory %s: %s was removed or replaced while the node ran, so no further writes would be saved; "+
					"put the directory back before you start the node again", d.path, now)
			}
			missing = now
		case <-ctx.Done():
			select {
			case <-checked:
			case <-time.After(watchPatience):
			}
			return nil
		}
	}
}

// missingIdentity returns the path of the file with the identity if it is missing or replaced; "" if it is not,
// or if the disk does not tell. It keeps the bytes that it has last accepted, and does not parse those again.
func (d *Dir) missingIdentity(accepted *[]byte) string {
	own := d.Identity()
	var id Identity
	data, err := d.Read(IdentityFile, identityBytesMax)
	if err == nil && bytes.Equal(data, *accepted) {
		return ""
	}
	if err == nil {
		id, err = d.parseIdentity(data)
	}
	switch {
	case errors.Is(err, os.ErrNotExist), err != nil && !d.isDirectory():
		return d.join(IdentityFile)
	case err == nil && (id.Node != own.Node || len(id.Starts.Newest) == 0 || id.Starts.Newest[0] != own.Starts.Newest[0]):
		return d.join(IdentityFile)
	case err == nil:
		*accepted = data
	}
	return ""
}

// isDirectory returns false if the path leads to something else.
func (d *Dir) isDirectory() bool {
	info, err := d.fs.Stat(d.path)
	return err != nil || info.IsDir()
}
