package httpapi

import (
	"context"
	"time"

	"github.com/quorate/quorate"
)

// Limits of the requests that read much. A node makes one backup at a time, and paces watches, by itself.
const (
	// hashesMax bounds the content hashes in progress. Each reads the whole state, and occupies a core.
	hashesMax = 2
	// pagesMax bounds the pages of tables that are being read.
	pagesMax = 8
	// listsMax bounds the lists of rows that are being sent. Each holds a snapshot, and three pieces of 64 KiB or of one row.
	listsMax = 8
	// verificationsMax bounds the verifications in progress. Each makes all members read their whole state twice.
	verificationsMax = 2
)

// slots limits how many requests of one kind run at a time. Its capacity is the limit.
type slots chan struct{}

// acquire waits for a slot until ctx ends or the timeout has passed. After a success, the caller must call release.
func (s slots) acquire(ctx context.Context, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return quorate.Errorf(quorate.CodeOverloaded, "the node runs only %d such requests at a time, and all slots are busy: retry later", cap(s))
	}
}

func (s slots) release() { <-s }
