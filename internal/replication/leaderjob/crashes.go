package leaderjob

import (
	"context"
	"encoding/binary"
	"log/slog"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

// A stack overflow or os.Exit in a function of the service ends the process. A caller gives up such a call, but background work
// has no caller, and each next leader would die of the same row. A dying process can commit nothing, and a follower that rehearses
// can never commit. So each step writes a mark of its current row to a file, without a sync: that survives the process.
//
// A mark that is found at the start proves little, since the process may have been killed. A row with two marks, on one node or on
// two, is not tried again until it changes or another program runs. So one row ends at most two processes of each node, and two
// in all if the crashed nodes are back in time to be asked. Writers may change such a row between the crashes, so a row with marks
// for three values is refused with any value.
//
// The file has numbers of 8 bytes: a hash of the program, and then crashSlots marks, of which 0 is free. It is deleted at a clean stop
// unless it has marks, and may be deleted at any time.

const (
	crashFile  = "current-rows"
	crashSlots = 128
	markBytes  = 8
	// crashesMax is the number of marks at which a row is refused.
	crashesMax = 2
	// crashedValuesMax is the number of values with marks at which a row is refused, whatever its value.
	crashedValuesMax = 3
	// valueBits is the size of the part of a mark that depends on the value.
	valueBits = 24
	// askCrashesTimeout is how long a leader waits for the marks of the other voters.
	askCrashesTimeout = 250 * time.Millisecond
)

// mark is a hash of some work and of the key of a row. Its low valueBits also depend on the value of the row.
type mark uint64

func markOf(work uint64, rowKey, stored []byte) mark {
	row := (work ^ xxhash.Sum64(rowKey)) >> valueBits
	return mark(max(row<<valueBits|xxhash.Sum64(stored)%(1<<valueBits), 1))
}

// refuses reports whether the marks of ended processes refuse the row of another mark.
func refuses(marks []mark, m mark) bool {
	var values []mark
	for _, other := range marks {
		if other>>valueBits == m>>valueBits && !slices.Contains(values, other) {
			values = append(values, other)
		}
	}
	return count(marks, m) >= crashesMax || len(values) >= crashedValuesMax
}

// crashLog is the file of marks. Errors of the file are ignored: they only lose evidence.
type crashLog struct {
	disk platform.Platform
	path string

	// lock guards the fields below. It is a channel, since it is held while a disk may hang.
	lock chan struct{}
	// file is nil if it could not be opened, and after close.
	file platform.SlotFile
	// crashed has the marks of earlier processes by their slots, and taken the slots of running steps.
	crashed map[int]mark
	taken   [crashSlots]bool
	// peers has the marks of the other voters, as they have last answered.
	peers []mark
	// all has the marks of crashed and peers, and buf is memory for one mark. Both spare each row an allocation.
	all []mark
	buf [markBytes]byte
}

func openCrashLog(disk platform.Platform, dir string, program uint64, log *slog.Logger) *crashLog {
	c := &crashLog{disk: disk, path: disk.FS.PathJoin(dir, crashFile), lock: make(chan struct{}, 1), crashed: make(map[int]mark)}
	file, err := disk.OpenSlotFile(c.path, markBytes*(1+crashSlots), func(stored []byte) []byte { return c.adopt(stored, program) })
	if err != nil {
		log.Warn("cannot note the rows of background work; a row that ends the process would be tried again", "error", err)
		return c
	}
	c.file = file
	return c
}

// adopt takes the marks that earlier processes of a program have stored, and returns the new contents of the file.
func (c *crashLog) adopt(stored []byte, program uint64) []byte {
	var found []mark
	if all := decodeMarks(stored); len(all) > 0 && uint64(all[0]) == program {
		found = slices.DeleteFunc(all[1:], func(m mark) bool { return m == 0 })
	}
	if len(found) > crashSlots/2 { // most are from kills, and the steps need free slots
		found = slices.DeleteFunc(slices.Clone(found), func(m mark) bool { return !refuses(found, m) })
		found = found[:min(len(found), crashSlots/2)]
	}
	contents := binary.LittleEndian.AppendUint64(nil, program)
	for slot, m := range found {
		c.crashed[slot] = m
		contents = binary.LittleEndian.AppendUint64(contents, uint64(m))
	}
	c.gather()
	return append(contents, make([]byte, markBytes*(crashSlots-len(found)))...)
}

// gather sets all. It needs the lock.
func (c *crashLog) gather() { c.all = slices.AppendSeq(slices.Clone(c.peers), maps.Values(c.crashed)) }

func decodeMarks(data []byte) (marks []mark) {
	for ; len(data) >= markBytes; data = data[markBytes:] {
		marks = append(marks, mark(binary.LittleEndian.Uint64(data)))
	}
	return marks
}

func count(marks []mark, m mark) (n int) {
	for _, other := range marks {
		if other == m {
			n++
		}
	}
	return n
}

func (c *crashLog) acquire() { c.lock <- struct{}{} }
func (c *crashLog) release() { <-c.lock }

// write needs the lock.
func (c *crashLog) write(slot int, m mark) {
	if c.file != nil && slot >= 0 {
		_, _ = c.file.WriteAt(binary.LittleEndian.AppendUint64(c.buf[:0], uint64(m)), int64(markBytes*(1+slot)))
	}
}

// noSlot is the slot of a step that has written no mark.
const noSlot = -1

// enter writes the mark of the row that a step is about to visit, unless the row is refused. It takes a slot if the step has none.
// suspected is true if the row has one mark. c may be nil.
func (c *crashLog) enter(slot *int, m mark) (suspected, refused bool) {
	if c == nil {
		return false, false
	}
	c.acquire()
	defer c.release()
	if refuses(c.all, m) {
		return true, true
	}
	for free := 0; *slot == noSlot && free < crashSlots; free++ {
		if !c.taken[free] && c.crashed[free] == 0 {
			*slot, c.taken[free] = free, true
		}
	}
	c.write(*slot, m)
	return slices.Contains(c.all, m), false
}

// leave frees the slot of a step. c may be nil.
func (c *crashLog) leave(slot *int) {
	if *slot == noSlot {
		return
	}
	c.acquire()
	defer c.release()
	c.write(*slot, 0)
	c.taken[*slot], *slot = false, noSlot
}

// acquit forgets the mark of a row whose visit has returned.
func (c *crashLog) acquit(m mark) {
	c.acquire()
	defer c.release()
	for slot, own := range c.crashed {
		if own == m {
			delete(c.crashed, slot)
			c.write(slot, 0)
		}
	}
	c.gather()
}

// close closes the file. A step that still runs has not ended the process, and leaves no mark. c may be nil.
func (c *crashLog) close() {
	if c == nil || c.file == nil {
		return
	}
	c.acquire()
	defer c.release()
	for slot, taken := range c.taken {
		if taken {
			c.write(slot, 0)
		}
	}
	_ = c.file.Close()
	c.file = nil
	if len(c.crashed) == 0 {
		_ = c.disk.FS.Remove(c.path)
	}
}

// serveCrashes registers the handler that tells a leader the marks with which this node has started.
func serveCrashes(port *transport.Transport, set func() (*Set, error)) {
	port.Handle(transport.Calls, transport.MethodCrashes, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
		if s, err := set(); err != nil {
			reply(nil, err)
		} else {
			reply(s.startMarks, nil)
		}
	})
}

// encode returns the marks of earlier processes. c may be nil.
func (c *crashLog) encode() (marks []byte) {
	if c == nil {
		return nil
	}
	c.acquire()
	defer c.release()
	for _, m := range c.crashed {
		marks = binary.LittleEndian.AppendUint64(marks, uint64(m))
	}
	return marks
}

// askCrashes fetches the marks of the other voters. A voter that does not answer, or does not know the request, has none.
func (s *Set) askCrashes(ctx context.Context) {
	if s.crashes == nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, askCrashesTimeout)
	defer cancel()
	l := s.leader
	members := l.Group.Members()
	answers := make([][]mark, len(members))
	var asking sync.WaitGroup
	for i, member := range members {
		if member.Voter && member.ID != l.Self {
			asking.Go(func() {
				answer, _ := l.Port.Call(ctx, member.Member, transport.Calls, transport.MethodCrashes, nil)
				answers[i] = decodeMarks(answer)
			})
		}
	}
	asking.Wait()
	s.crashes.acquire()
	defer s.crashes.release()
	s.crashes.peers = slices.Concat(answers...)
	s.crashes.gather()
}
