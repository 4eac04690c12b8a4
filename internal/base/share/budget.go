package share

import (
	"cmp"
	"math"
	"runtime/debug"
)

// Budget is the memory of a node and its servers, in bytes. Each cache, memtable and pool gets its size from it:
//
//	calls and replies  1/4 for each of the two API servers; rarely in use
//	pages of feeds     1/8, for those over HTTP; rarely in use
//	block cache        1/8
//	memtables          3/32: one to write to, a full one, and its copy for Pebble
//	row caches         1/16 on a leader: the current one and the next
//	newest entries     1/32
//	decoded arguments  1/64, of calls that wait to run
//	decoded entries    3/128, for watchers
type Budget int64

const (
	// BudgetMin leaves an API server room for a few of the largest calls.
	BudgetMin = 32 << 20
	// unlimited is the memory limit of a process that has none.
	unlimited = math.MaxInt64
	// memoryMax bounds the memory for calls and replies of one API server where there is plenty.
	memoryMax = 512 << 20
	// blockCacheDefault is the block cache without a limit. The rest of the machine belongs to the embedding program.
	blockCacheDefault = 64 << 20
	// memtableUsual is half a million small writes. A larger memtable gains little, so it needs eight times the room. The log
	// is compacted at twice memtableMax, which flushes the memtable too.
	memtableUsual, memtableMax = 32 << 20, 64 << 20
	// logCacheMax holds two segments, and feedCacheMax 32 full blocks. Older entries are read from the disk.
	logCacheMax, feedCacheMax = 32 << 20, 8 << 20
)

// BudgetOf returns a budget of some bytes, but at most the memory limit of the process. 0 stands for that limit.
func BudgetOf(bytes int64) Budget {
	limit := debug.SetMemoryLimit(-1) // a negative argument only reads it
	return Budget(min(cmp.Or(bytes, limit), limit))
}

// Calls returns how many bytes the calls and replies of one API server may take.
func (b Budget) Calls() int64 { return min(memoryMax, int64(b)/4) }

// Feeds returns how many bytes the pages of all feeds over HTTP may take.
func (b Budget) Feeds() int64 { return b.Calls() / 2 }

// Upkeep returns how many bytes the requests for upkeep may take besides Calls.
func (b Budget) Upkeep() int64 { return max(b.Calls()/32, 1<<20) }

// BlockCache returns the size of the cache for the files of the state.
func (b Budget) BlockCache() int64 {
	if b == unlimited {
		return blockCacheDefault
	}
	return b.part(8, math.MaxInt/8)
}

// Memtable returns the size at which the newest writes of the state are flushed to a disk of some bytes.
func (b Budget) Memtable(disk int64) int {
	room := min(max(int64(b), BudgetMin), disk) / 32
	if b == unlimited || room/8 < memtableUsual {
		return int(min(room, memtableUsual))
	}
	return int(min(room/8, memtableMax))
}

// LogCache returns the size of the newest log entries that stay in memory.
func (b Budget) LogCache() int64 { return b.part(32, logCacheMax) }

// FeedCache returns the size of the decoded entries that each class of watchers shares.
func (b Budget) FeedCache() int { return int(b.part(128, feedCacheMax)) }

// DecodedArguments returns the size of the arguments that calls keep between their check and their run.
func (b Budget) DecodedArguments() int64 { return b.part(64, decodedArgumentsMax) }

// decodedArgumentsMax holds the calls of a full log entry, if decoding makes them four times as large. Other calls are decoded again.
const decodedArgumentsMax = 16 << 20

// LargeReplies returns the size of the replies that a leader keeps for retries because the state cannot cache them.
func (b Budget) LargeReplies() int { return int(b.part(16, largeRepliesMax)) }

// largeRepliesMax holds two of the largest results that pass through a follower.
const largeRepliesMax = 48 << 20

func (b Budget) part(oneIn, most int64) int64 { return min(max(int64(b), BudgetMin)/oneIn, most) }
