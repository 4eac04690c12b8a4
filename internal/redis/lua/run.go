package lua

import (
	"context"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"runtime"
	"runtime/metrics"
	"time"

	lua "github.com/yuin/gopher-lua"

	"github.com/quorate/quorate"
)

const (
	// callShare is the part of the time limit of its call that a script may take: it is ended well before the call
	// would be abandoned. timeMax is the result by default. Other commands wait meanwhile.
	callShare = 2
	timeMax   = quorate.TxTimeMax / callShare
	// stepTimeMax is the most that counts for one step. One takes longer if the process is not
	// scheduled, and that must not end a script.
	stepTimeMax = 10 * time.Millisecond
	// memoryMax bounds how much the heap of the process grows while a script runs.
	memoryMax = 64 << 20
	// stepBytesMax is the most that an instruction allocates, unless it calls a function that adds to
	// run.allocated: a table of all values that the interpreter has room for.
	stepBytesMax = 16 * registryMax
	// collectCommands is after how many commands the growth of the heap may be their garbage, which is not held
	// against the script.
	collectCommands = 100
	// memoryInterval is how often the heap is measured.
	memoryInterval = time.Millisecond
)

// run is one run of a script, and its context: the interpreter asks Done before each instruction.
type run struct {
	context.Context
	call  Call
	log   *slog.Logger
	start time.Time
	// checked is the time of the last check since start, and used the time that counts.
	checked, used time.Duration
	// limit bounds used.
	limit time.Duration
	// heap is the size of the heap at the start, and measured when it was measured last.
	heap     uint64
	measured time.Duration
	// allocated is an upper bound of the bytes that the script has allocated. The heap also grows
	// because of others, and a script that cannot be the cause must not end for that.
	allocated int
	random    random48
	json      jsonOptions
	// resp3 is true after redis.setresp(3).
	resp3 bool
	// place is where the last error of error or redis.call was raised, such as "user_script:1:".
	place string
	// commands counts the calls of redis.call since the script last caused a garbage collection.
	commands int
	// sizeLimit bounds the arguments of redis.call.
	sizeLimit int
	// logged counts the messages of redis.log.
	logged int
	// threads has a thread for each level of pcall, and protected is how many are in use.
	threads   []*lua.LState
	protected int
	// err is the limit that the script has exceeded, or nil.
	err error
}

func newRun(call Call, log *slog.Logger, limit time.Duration) *run {
	return &run{
		Context: context.Background(), call: call, log: log, start: time.Now(), limit: limit, heap: heapBytes(),
		random: newRandom48(rand.Int32()), json: newJSONOptions(),
	}
}

// runOf returns the run of an interpreter.
func runOf(l *lua.LState) *run { return l.Context().(*run) }

// ended is the channel of Done after a limit was exceeded.
var ended = func() <-chan struct{} {
	c := make(chan struct{})
	close(c)
	return c
}()

// Done implements context.Context.
func (r *run) Done() <-chan struct{} {
	r.allocated += stepBytesMax
	if r.check(); r.err != nil {
		return ended
	}
	return nil
}

// Err implements context.Context.
func (r *run) Err() error { return r.err }

// check sets err if the script has exceeded a limit.
func (r *run) check() {
	if r.err != nil {
		return
	}
	now := time.Since(r.start)
	r.used += min(now-r.checked, stepTimeMax)
	r.checked = now
	if r.used > r.limit {
		r.err = fmt.Errorf("%w %v, which is half of --call-timeout", ErrTime, r.limit)
		return
	}
	if r.allocated < memoryMax || now-r.measured < memoryInterval {
		return
	}
	r.measured = now
	if heapBytes() > r.heap+memoryMax && r.commands >= collectCommands {
		r.commands = 0
		runtime.GC()
	}
	if heapBytes() > r.heap+memoryMax {
		r.err = ErrMemory
	}
}

// checkLimits ends a script that has exceeded a limit within one instruction.
func checkLimits(l *lua.LState) {
	r := runOf(l)
	if r.check(); r.err != nil {
		l.RaiseError("%s", r.err)
	}
}

// heapBytes returns the size of the heap. It costs half a microsecond.
func heapBytes() uint64 {
	sample := [1]metrics.Sample{{Name: "/memory/classes/heap/objects:bytes"}}
	metrics.Read(sample[:])
	return sample[0].Value.Uint64()
}
