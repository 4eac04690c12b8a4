package index

import (
	"bytes"
	"encoding/binary"
	"iter"
	"slices"
	"time"
)

// One loop passes over the rows of a table, in steps between which other calls write: to fill an index, to run a backfill, and to
// migrate rows. It also deletes the entries of an index.
//
// A pass is for the keys that existed when it began, since the leader's release gives later rows their form itself. So a pass
// stores its end with its first step, and never follows writers beyond that. Writers can still add keys before the end, as when
// each tenant appends under a prefix of its own. A pass that has visited more keys than it had counted therefore takes larger steps.

// Limits of one step, for which other calls wait.
const (
	stepKeysMax  = 1000
	stepBytesMax = 256 << 10
	stepTimeMax  = 5 * time.Millisecond
	// stepDoublingsMax is how often a pass that is behind doubles these limits. With keys that expire, a step then writes
	// 3 × 4 MiB and one row.
	stepDoublingsMax = 4
	// IdleDoublingsMax is how often a pass doubles them while there are no callers. The first caller then waits for 40 ms at most.
	IdleDoublingsMax = 3
	// UnawaitedTimeMax bounds a step that has those limits, and continues past their time because no call waits for it. That pays
	// because each step waits for its commit, and one of totals also reads and writes all the groups of its rows.
	UnawaitedTimeMax = 250 * time.Millisecond
)

// Position is how far a pass has come. The zero value has not begun.
type Position struct {
	// Done counts the keys that the pass has visited. Total is how many it had to visit when they were counted, or 0.
	Done, Total uint64
	// next is the key at which the pass continues. end follows the last key that existed at its first step, and is empty before that
	// step. Neither has the prefix of the keys.
	next, end []byte
	// Stored(v0.6.0): inherited is true if that release or an earlier one has led since the pass began.
	inherited bool
}

// IsBehind reports whether writers have added keys in front of the pass, so that it should not yield to them.
func (p Position) IsBehind() bool { return p.doublings() > 0 }

func (p Position) doublings() uint64 {
	if p.Total == 0 {
		return 0
	}
	return min(p.Done/max(p.Total+1, stepKeysMax), stepDoublingsMax)
}

// Rest returns the range of the keys that a pass over a prefix has yet to visit.
func (p Position) Rest(prefix string) (start, end []byte) {
	return append([]byte(prefix), p.next...), append([]byte(prefix), p.end...)
}

// covers reports whether a key without its prefix needs no further step: it was visited, or is newer than the pass.
func (p Position) covers(key []byte) bool {
	return bytes.Compare(key, p.next) < 0 || len(p.end) > 0 && bytes.Compare(key, p.end) >= 0
}

// Visit is the outcome of a step for one key.
type Visit struct {
	// Bytes is the size of its writes.
	Bytes int
	// Error is empty unless the function of a backfill has failed for the row.
	Error string
	// Waits means that the row cannot be visited yet.
	Waits bool
}

// Walker makes one step of a pass.
type Walker struct {
	// Visit does the work for a row. It may keep the key.
	Visit func(rowKey, row []byte) Visit
	// Total, unless it is 0, becomes that of a pass which has begun and has none.
	Total uint64
	// TimeMax is the time limit of the call that makes the step, or 0.
	TimeMax time.Duration
	// Idle is the number of steps since callers were last active. Larger steps need fewer commits, and sum more rows into one write.
	Idle int
	// IsAwaited reports whether another call waits for the step. It may be nil.
	IsAwaited func() bool
	// IdleScan, unless it is nil, replaces the Scan of the state while there are no callers. It may use another processor.
	IdleScan func(start, end []byte) iter.Seq2[[]byte, []byte]
}

// Step is the result of one step.
type Step struct {
	// Phase and Position are those after the step, and Prefix begins the keys of that phase.
	Phase string
	Position
	Prefix string
	// More is false if the work is finished.
	More bool
	// Waits is true if the step has ended at a row that cannot be visited yet.
	Waits bool
	// Began is true if the step has begun a pass of a backfill, and Retried if it has retried the last of its Failed rows.
	Began, Retried bool
	Failed         uint64
}

// Deleting returns a walker that deletes each key.
func (w Walker) Deleting(state State) Walker {
	w.Visit = func(key, _ []byte) Visit {
		state.Delete(key)
		return Visit{Bytes: len(key)}
	}
	return w
}

// Advance visits the next keys with a prefix. The caller stores the position in the same transaction, unless the pass has reached its end.
func (w Walker) Advance(state State, prefix string, p *Position) (reachedEnd, waits bool) {
	if len(p.end) == 0 {
		for key := range state.ScanBackward([]byte(prefix), end(prefix)) {
			p.end = successor(key[len(prefix):])
			break
		}
	} else if p.Total == 0 {
		p.Total = w.Total
	}
	if bytes.Compare(p.next, p.end) >= 0 {
		return true, false
	}
	idle := min(w.Idle, IdleDoublingsMax)
	scale := 1 << max(int(p.doublings()), idle)
	keysMax := stepKeysMax * scale << idle // without callers, rows that take little time and write little need not end a step
	timeMax := max(stepTimeMax, min(stepTimeMax*time.Duration(scale), w.TimeMax/8))
	began, visited, written := time.Now(), 0, 0
	var last []byte
	defer func() {
		if last != nil {
			p.next = successor(last[len(prefix):])
		}
	}()
	scan := state.Scan
	if idle > 0 && w.IdleScan != nil {
		scan = w.IdleScan
	}
	for key, value := range scan(p.Rest(prefix)) {
		outcome := w.Visit(key, value)
		if outcome.Waits {
			return false, true
		}
		p.Done++
		last = key
		visited++
		written += outcome.Bytes
		if visited == keysMax || written >= scale*stepBytesMax {
			return false, false
		}
		if took := time.Since(began); took >= timeMax && !w.mayContinue(took) {
			return false, false
		}
	}
	return true, false
}

// mayContinue reports whether a step that has used up its time takes another row.
func (w Walker) mayContinue(took time.Duration) bool {
	return w.Idle >= IdleDoublingsMax && took < min(UnawaitedTimeMax, w.TimeMax/4) && w.IsAwaited != nil && !w.IsAwaited()
}

func successor(key []byte) []byte { return append(slices.Clone(key), 0) }

// Stored(v0.6.0): that release stores only Done and next, in formats that leave no room for more. The rest of a position is its extent:
//
//	00 "ix/r" 00 00 owner  ->  inherited u8, total, end
//
// An extent must not outlive a leader of that release, which may restart the pass and store rows beyond the end. So its key is that
// of a complete backfill which no release has. Such a leader deletes the key before its first write, and continues the pass to the
// end of the table. A later leader finds no extent, and stores a new one.
const extentPrefix = readyPrefix + "\x00\x00"

// LoadPosition returns the position of a pass from what its owner has stored, and from its extent. owner is a unique name of the pass.
func LoadPosition(state Reader, owner string, done uint64, next []byte) Position {
	p := Position{Done: done, next: next}
	stored, _ := state.Get([]byte(extentPrefix + owner))
	total, size := binary.Uvarint(stored[min(1, len(stored)):])
	if size <= 0 {
		p.inherited = done > 0 || len(next) > 0
		return p
	}
	p.inherited, p.Total, p.end = stored[0] == 1, total, stored[1+size:]
	return p
}

// Store stores the extent of a position, and returns the key at which the pass continues, which the owner stores with Done.
// The zero position has no extent.
func (p Position) Store(state State, owner string) (next []byte) {
	key := []byte(extentPrefix + owner)
	if len(p.end) > 0 || p.Total > 0 || p.inherited {
		state.Set(key, append(binary.AppendUvarint([]byte{flag(p.inherited)}, p.Total), p.end...))
	} else if _, found := state.Get(key); found {
		state.Delete(key)
	}
	return p.next
}

func flag(set bool) byte {
	if set {
		return 1
	}
	return 0
}
