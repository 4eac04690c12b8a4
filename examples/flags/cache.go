package flags

import (
	"context"
	"maps"
	"sync/atomic"

	"github.com/quorate/quorate"
)

// Cache is a copy of all flags in the process of an application. The zero Cache is empty.
type Cache struct{ flags atomic.Pointer[map[Key]Flag] }

// Follow keeps the copy up to date through a node or a client. While the cluster has no quorum, the copy
// keeps its last values. Follow returns when ctx is done, when on is closed, or if the caller may not watch the flags.
func (c *Cache) Follow(ctx context.Context, on quorate.Executor) (err error) {
	flags := make(map[Key]Flag)
	for changes, failed := range Current.Watch(ctx, on, 0) {
		err = failed // after a temporary error, the watch resumes
		if changes.Reset {
			clear(flags)
		}
		for _, change := range changes.Rows {
			if change.Row == nil || change.Row.Deleted {
				delete(flags, change.Key)
			} else {
				flags[change.Key] = *change.Row
			}
		}
		if changes.Revision != 0 { // the copy is the table at that revision
			c.flags.Store(new(maps.Clone(flags)))
		}
	}
	return err
}

// Get returns a flag from an environment, falling back to the default environment.
func (c *Cache) Get(key Key) (flag Flag, ok bool) {
	if flags := c.flags.Load(); flags != nil {
		flag, ok = (*flags)[key]
		if !ok {
			flag, ok = (*flags)[Key{Default, key.Name}]
		}
	}
	return flag, ok
}
