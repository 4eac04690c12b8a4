package feed

import (
	"cmp"
	"context"
	"math"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/core/watchstep"
)

// A value that was logged as a patch is read from the state, if its checksum matches the result of the patch. Otherwise the page
// continues to the write that has replaced it. Watched tables cannot do without patches, since every table can be watched.

const (
	// pageBytesMax is the size at which a page ends, after the block or row that reaches it.
	pageBytesMax = 64 << 10
	// resolvedBytesMax bounds a page that goes on until its patches are resolved. The largest entry fits,
	// and the page fits a reply to a client.
	resolvedBytesMax = entry.BytesMax + 4<<20
	// resolveMax bounds the time for that, which is enough for some 500 MB of the log.
	resolveMax = 2 * time.Second
)

// cursor collects the changes of some keys for one step.
type cursor struct {
	// keys has the keys of the step, and user.
	keys acl.Ranges
	// user is the key of the step's user, or "" for the process itself. Its changes are no rows: userChanged is the revision of
	// the first one, or 0.
	user        string
	userChanged uint64
	// memory covers bytes. Once it cannot, overloaded is set, and the rows are incomplete.
	memory     *reservation
	overloaded bool
	// after is the revision at which the step began, and revision the one up to which rows has all changes.
	after, revision uint64
	eager           bool
	// rows has no key where a later row has replaced one with a patch.
	rows  []change
	bytes int
	// rowsMax is the number of rows at which the page ends, after the entry that reaches it.
	rowsMax int
	// patched maps a key whose last row is a patch to the position of that row.
	patched map[string]int
	// decoded counts the changes that were read from the log for this cursor alone.
	decoded int
	// buffer is the memory of keys and values, so that a row keeps no block in memory.
	buffer []byte
	found  []int32
}

func newCursor(step *watchstep.Step, keys acl.Ranges, login acl.Login, memory *reservation) *cursor {
	c := &cursor{keys: keys, memory: memory, after: step.After, revision: step.After, eager: step.Eager, rowsMax: math.MaxInt}
	if login != "" {
		c.user = string(acl.Key(login.User()))
		c.keys = acl.Union(keys, acl.Range{Start: c.user, End: c.user + "\x00"})
	}
	return c
}

// hasNews reports whether the watcher wants to know what the cursor has.
func (c *cursor) hasNews() bool {
	return len(c.rows) > 0 || c.userChanged != 0 || c.overloaded || c.eager && c.revision > c.after
}

func (c *cursor) isFull() bool {
	return c.bytes >= pageBytesMax || len(c.rows) >= c.rowsMax || c.overloaded
}

// add adds the changes of a block up to a revision of the state. The cursor has all its changes before the block.
func (c *cursor) add(b *block, upTo uint64) {
	c.found = b.find(c.found[:0], c.keys)
	for _, i := range c.found {
		if one := b.changes[i]; one.revision > c.revision && one.revision <= upTo {
			if c.addRow(one); len(c.rows) >= c.rowsMax {
				upTo = one.revision
			}
		}
	}
	c.revision = max(c.revision, min(b.end.Revision, upTo))
}

func (c *cursor) addRow(row change) {
	if string(row.Key) == c.user {
		c.userChanged = cmp.Or(c.userChanged, row.revision)
		return
	}
	if c.overloaded || !c.memory.cover(c.bytes+row.bytes()) {
		c.overloaded = true
		return
	}
	if at, ok := c.patched[string(row.Key)]; ok {
		c.bytes -= c.rows[at].bytes()
		c.rows[at] = change{}
		delete(c.patched, string(row.Key))
	}
	if row.patch != nil {
		if c.patched == nil {
			c.patched = make(map[string]int)
		}
		c.patched[string(row.Key)] = len(c.rows)
	}
	row.Key, row.Value = c.copy(row.Key), c.copy(row.Value)
	c.rows, c.bytes = append(c.rows, row), c.bytes+row.bytes()
}

func (c *cursor) copy(data []byte) []byte {
	if len(data) >= pageBytesMax {
		return data // it is a good part of its entry
	}
	if len(data) > cap(c.buffer)-len(c.buffer) {
		c.buffer = make([]byte, 0, max(len(data), min(2*cap(c.buffer), pageBytesMax)))
	}
	c.buffer = append(c.buffer, data...)
	return c.buffer[len(c.buffer)-len(data):]
}

// read adds the next block. The state is at a later revision than the cursor.
func (c *cursor) read(ctx context.Context, from *blocks, upTo uint64) error {
	b, read, err := from.after(ctx, c.revision)
	if err != nil {
		return err
	}
	before := len(c.rows)
	if c.add(b, upTo); read {
		c.decoded += len(b.changes) - (len(c.rows) - before)
	}
	return nil
}

// readUpTo adds blocks until the cursor is full or has reached a revision that the state has.
func (c *cursor) readUpTo(ctx context.Context, from *blocks, revision uint64) error {
	for c.revision < revision && !c.isFull() && ctx.Err() == nil {
		if err := c.read(ctx, from, math.MaxUint64); err != nil {
			return err
		}
	}
	return nil
}

// resolve gives a value to the rows that have a patch. The value that was patched is gone, so the new one
// must come from the state. If the key has changed again since, the page goes on to that change, which
// replaces the row. It also returns the error of a cursor that has run out of memory.
func (c *cursor) resolve(ctx context.Context, from *blocks) error {
	if c.overloaded {
		return callreply.ErrNoMemory
	}
	if len(c.patched) == 0 {
		return nil
	}
	state := from.machine.View()
	defer state.Release()
	began := time.Now()
	c.rowsMax = math.MaxInt
	for checked := 0; ; {
		for ; checked < len(c.rows); checked++ {
			if row := &c.rows[checked]; row.patch != nil {
				if value, _ := state.Get(row.Key); row.patch.Makes(value) {
					row.Value, row.patch = value, nil
					delete(c.patched, string(row.Key))
				}
			}
		}
		switch {
		case state.Err() != nil:
			return state.Err()
		case c.overloaded:
			return callreply.ErrNoMemory
		case len(c.patched) == 0 && c.bytes <= resolvedBytesMax:
			return nil
		case c.bytes > resolvedBytesMax || c.revision >= state.Meta().Revision || time.Since(began) > resolveMax:
			return ErrGone
		}
		if err := c.read(ctx, from, state.Meta().Revision); err != nil {
			return err
		}
	}
}

// encode returns the rows for watchstep.Page.
func (c *cursor) encode() []byte {
	const lengthBytes = 4 // the kind and both lengths of most changes
	data := make([]byte, 0, c.bytes+lengthBytes*len(c.rows))
	for i := range c.rows {
		if c.rows[i].Key != nil {
			data = watchstep.AppendChange(data, c.rows[i].Change)
		}
	}
	return data
}
