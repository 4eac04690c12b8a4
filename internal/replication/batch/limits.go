package batch

import (
	"sync/atomic"
	"time"
)

const (
	// BytesMax bounds the calls of one batch until measurements allow more, unless a single call is larger.
	BytesMax = 256 << 10
	// bytesCeiling bounds them then. It is half of what an entry takes.
	bytesCeiling = 2 << 20
	// longBytesMin is the least room for long proposals beside short ones.
	longBytesMin = 16 << 10
	// delayShare is the part of a commit by which long proposals may delay the short ones.
	delayShare = 4
	// bulkTime is how long a batch of long proposals may take however quick a commit is. The first short proposal
	// waits for it. Each batch leaves the processors idle for a sync.
	bulkTime = 15 * time.Millisecond
	// bulkMemory is how long commits must be slow until such batches have shrunk to match.
	bulkMemory = time.Second
	// growthMax is how many times larger than a measured batch the limit may become.
	growthMax = 8
)

// limits derives the sizes of batches from measured times. Each commit takes a round trip and a sync, whatever its
// size. The bytes of a batch add to that: they are executed, sent and written. So the slower a commit is, the more
// bytes a batch can have before its callers notice them.
//
// The zero value has the limits of a commit that takes no time. One goroutine at a time calls observe.
type limits struct {
	// commit is how long the smallest batches take to replicate.
	commit time.Duration
	// affordable is how many bytes add commit/delayShare to that.
	affordable atomic.Int64
	// bulk is how many bytes are executed and replicated in bulkTime.
	bulk atomic.Int64
}

// long returns the room for long proposals in a batch beside short ones.
func (l *limits) long() int { return max(int(l.affordable.Load()), longBytesMin) }

// proposal returns how many bytes of one caller's calls are proposed together.
func (l *limits) proposal() int { return max(l.long(), BytesMax) }

// batch returns the room for each class of proposals otherwise: the bytes may take as long as the commit, or bulkTime.
func (l *limits) batch() int {
	return min(max(delayShare*l.long(), int(l.bulk.Load()), BytesMax), bytesCeiling)
}

// observe takes the times of an entry that was merged. It has taken so many of the unanswered calls of a batch.
func (l *limits) observe(batch []*proposal, taken int, executing, replicating time.Duration) {
	bytes, longCalls := 0, 0
	for _, p := range batch {
		n := min(len(p.calls)-len(p.replies), taken)
		if n == 0 {
			continue
		}
		taken -= n
		bytes += p.bytes / len(p.calls) * n
		if p.class() == long {
			longCalls += n
		}
	}
	// Only a batch that no limit could shrink raises the time of a commit. Otherwise large batches would justify
	// larger ones.
	if bytes <= 2*longBytesMin || longCalls == 1 || replicating < l.commit {
		l.commit += (replicating - l.commit) / 2
	}
	if bytes < longBytesMin/4 {
		return // the time of so few bytes is lost in noise
	}
	l.observeBulk(bytes, executing+replicating)
	added := max(executing+replicating-l.commit, 1)
	affordable := float64(bytes) * float64(l.commit/delayShare) / float64(added)
	l.affordable.Store(int64(min(affordable, float64(max(l.long(), growthMax*bytes)), bytesCeiling)))
}

// observeBulk raises bulk immediately, and lowers it gradually. A short delay, such as a flush, slows a commit of any size.
// Smaller batches would make each waiting caller pay that delay many times.
func (l *limits) observeBulk(bytes int, took time.Duration) {
	bulk := int64(bytes) * int64(bulkTime) / int64(max(took, bulkTime/growthMax))
	excess := max(l.bulk.Load()-bulk, 0)
	l.bulk.Store(bulk + excess*int64(max(bulkMemory-took, 0))/int64(bulkMemory))
}
