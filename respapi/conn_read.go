package respapi

import (
	"errors"
	"fmt"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/tlsconn"
)

// connReader reads a connection and sets its read deadlines: none for an idle client unless
// Config.IdleTimeout is set, and arrivalTimeout for the next byte of a call that has begun to arrive.
//
// After idleGrace a connection gives up its buffers and waits for a single byte. A busy one never
// does that, and needs one system call per read.
type connReader struct {
	// socket is net below TLS.
	net, socket net.Conn
	idleTimeout time.Duration
	memory      *share.Account

	// partial is true while a call is arriving.
	partial atomic.Bool
	// trusted is true if the client has logged in, or need not. Only then may a pipeline wait in memory.
	trusted atomic.Bool
	// watchedBytes counts what an inputWatch has read.
	watchedBytes atomic.Int64

	// mu guards the fields below. Whoever reads holds it: the goroutine of the connection, or an inputWatch.
	mu     sync.Mutex
	reader *resp.Reader
	// deadline is the current read deadline. Read leaves it alone while keepDeadline is true.
	deadline     time.Time
	keepDeadline bool
	// early is input that reader has not got yet: the byte that ended the idle time, or what an inputWatch has read.
	early earlyInput
	first [1]byte
	// skipped counts the calls of a pipeline that were dropped for lack of memory, and have no reply yet. Once
	// overflowed is true, no further call runs: it could be the rest of a transaction.
	skipped    int
	overflowed atomic.Bool
}

// Read implements io.Reader for reader.
func (a *connReader) Read(p []byte) (int, error) {
	if n := a.early.read(p, a.memory); n > 0 {
		return n, nil
	}
	if !a.keepDeadline {
		a.updateDeadline(time.Now())
	}
	return a.net.Read(p)
}

// arrivalSlack is how much of arrivalTimeout passes before the deadline of a busy client changes.
const arrivalSlack = 100 * time.Millisecond

// updateDeadline sets the deadline of the next read. Each change costs, so that of an idle client
// changes only when half of it has passed.
func (a *connReader) updateDeadline(now time.Time) {
	partial := !a.reader.Idle()
	a.partial.Store(partial)
	left := a.deadline.Sub(now)
	switch {
	case partial && left < arrivalTimeout-arrivalSlack:
		a.setDeadline(now.Add(arrivalTimeout))
	case !partial && (left < idleGrace/2 || left > idleGrace):
		a.setDeadline(now.Add(idleGrace))
	}
}

func (a *connReader) setDeadline(deadline time.Time) {
	a.deadline = deadline
	_ = a.net.SetReadDeadline(deadline) // if it fails, so does the read
}

// errOverflow ends a connection whose pipeline has exceeded the memory of its client.
var errOverflow = errors.New("a pipeline has exceeded its client's memory limit")

// next waits for calls. After an error the connection ends.
func (a *connReader) next() ([]resp.Call, error) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.overflowed.Load() {
		return nil, errOverflow
	}
	for {
		before := a.bytesBelowTLS()
		calls, err := a.reader.Read()
		if err == nil || !errors.Is(err, os.ErrDeadlineExceeded) {
			return calls, err
		}
		if a.reader.Idle() {
			a.reader.Shrink()
			if err := a.waitIdle(); err != nil {
				return nil, err
			}
		} else if a.bytesBelowTLS() == before {
			return nil, fmt.Errorf("the rest of a call did not arrive within %v: %w", arrivalTimeout, err)
		}
	}
}

// bytesBelowTLS counts the bytes that TLS has received, which returns none until a record is complete.
func (a *connReader) bytesBelowTLS() int64 {
	if secure, ok := a.net.(*tlsconn.Conn); ok {
		return secure.Received()
	}
	return 0
}

// received returns a number that rises while an inputWatch gets input. Any goroutine may call it.
func (a *connReader) received() int64 { return a.watchedBytes.Load() + a.bytesBelowTLS() }

// waitIdle waits for one byte without a buffer.
func (a *connReader) waitIdle() error {
	var deadline time.Time
	if a.idleTimeout > 0 {
		deadline = time.Now().Add(a.idleTimeout)
	}
	a.setDeadline(deadline)
	n, err := a.net.Read(a.first[:])
	if n > 0 {
		a.early = earlyInput{chunks: [][]byte{a.first[:]}}
		return nil // the next read returns err again
	}
	return err
}

// skip drops and counts the next calls. The caller holds mu.
func (a *connReader) skip() error {
	a.keepDeadline = true
	calls, err := a.reader.Read()
	a.keepDeadline = false
	count := len(calls)
	if _, large := errors.AsType[*resp.TooLargeError](err); large {
		count, err = 1, nil
	}
	if count > 0 {
		a.skipped += count
		a.overflowed.Store(true)
	}
	return err
}

// skipRest skips what has reached this machine, or arrives within overflowGrace.
func (a *connReader) skipRest() {
	a.mu.Lock()
	defer a.mu.Unlock()
	for end := time.Now().Add(writeTimeout); time.Now().Before(end); {
		a.setDeadline(time.Now().Add(overflowGrace))
		if a.skip() != nil {
			return
		}
	}
}

// takeSkipped returns how many calls were skipped since it was last called.
func (a *connReader) takeSkipped() int {
	a.mu.Lock()
	defer a.mu.Unlock()
	count := a.skipped
	a.skipped = 0
	return count
}

// earlyInput is a queue of bytes. It grows by chunks, so nothing is copied and memory returns as it is read.
type earlyInput struct {
	// chunks has room only in its last element, which may be empty. offset is how much of the first one was read.
	chunks [][]byte
	offset int
	// held is how much the chunks take of the memory of the client.
	held int
}

// earlyChunkMin holds a few PING commands. Chunks double up to earlyChunkMax.
const earlyChunkMin, earlyChunkMax = 64, 256 << 10

// reserve returns a chunk with room, or nil if the queue would hold more than bytesMax, or than the client may.
func (e *earlyInput) reserve(memory *share.Account, bytesMax int) *[]byte {
	if n := len(e.chunks); n == 0 || len(e.chunks[n-1]) == cap(e.chunks[n-1]) {
		size := min(max(earlyChunkMin, e.held), earlyChunkMax, bytesMax-e.held)
		if size <= 0 || !memory.GrowOptional(size) {
			return nil
		}
		e.chunks = append(e.chunks, make([]byte, 0, size))
		e.held += size
	}
	return &e.chunks[len(e.chunks)-1]
}

// read removes bytes from the queue. It returns 0 if that is empty, or if p is.
func (e *earlyInput) read(p []byte, memory *share.Account) int {
	if len(e.chunks) == 0 {
		return 0
	}
	first := e.chunks[0]
	n := copy(p, first[e.offset:])
	e.offset += n
	if e.offset < len(first) {
		return n
	}
	freed := min(cap(first), e.held) // the byte that ends the idle time is not counted
	memory.Shrink(freed)
	e.chunks[0] = nil
	*e = earlyInput{chunks: e.chunks[1:], held: e.held - freed}
	if len(e.chunks) == 0 {
		e.chunks = nil
	}
	return n
}
