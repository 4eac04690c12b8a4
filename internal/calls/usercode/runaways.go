package usercode

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/types/args"
)

// Each runaway keeps a goroutine, and perhaps a processor. Calls that were admitted before a limit was reached may exceed it.
const (
	// repeatsMax bounds the runaways with the same arguments, so that retries do not disable their whole operation.
	repeatsMax = 4
	// runawaysMax bounds the runaways of one operation.
	runawaysMax = 32
)

// runaways counts the abandoned calls that are still running.
type runaways struct {
	total atomic.Int64
	// mu guards counts, which has no zeros.
	mu     sync.Mutex
	counts map[runawayKey]int64
}

// runawayKey is a class of calls, and the number of its runaways at which further calls are refused.
type runawayKey struct {
	operation string
	arguments uint64
	id        quorate.CallID
	limit     int64
}

var argumentsSeed = maphash.MakeSeed()

// keysOf returns the classes of a call. The narrowest is first.
func keysOf(call *quorate.Call) (keys []runawayKey) {
	var hash uint64
	for _, arg := range bridge.Raw(call).Args {
		hash = 31*hash + maphash.Bytes(argumentsSeed, arg)
	}
	if bridge.Raw(call).AckedBelow > 0 { // a client or node resends it by itself
		keys = append(keys, runawayKey{call.Name, hash, call.ID, 1})
	}
	if call.Name == args.TxnName { // it stands for all operations
		return append(keys, runawayKey{call.Name, hash, "", repeatsMax})
	}
	return append(keys, runawayKey{call.Name, hash, "", repeatsMax}, runawayKey{call.Name, 0, "", runawaysMax})
}

func (r *runaways) add(keys []runawayKey, n int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.counts == nil {
		r.counts = make(map[runawayKey]int64)
	}
	r.total.Add(n)
	for _, key := range keys {
		r.counts[key] += n
		if r.counts[key] == 0 {
			delete(r.counts, key)
		}
	}
}

// Admit refuses a call while too many like it are runaways. The error is not retried: the call would hang on other nodes too.
func (g *Guard) Admit(op *quorate.Operation, call *quorate.Call) error {
	r := &g.runaways
	// Functions have no arguments by which to tell them apart.
	if r.total.Load() == 0 || bridge.Operation(op).Info().UserCode == 0 || bridge.Operation(op).Signature().Codec == nil {
		return nil
	}
	keys := keysOf(call)
	r.mu.Lock()
	defer r.mu.Unlock()
	for _, key := range keys {
		if count := r.counts[key]; count >= key.limit {
			return quorate.Errorf(quorate.CodeTooSlow, "operation %s was not run: calls like it took longer than %v and are still running (%d); see the node's log", call.Name, g.limit, count)
		}
	}
	return nil
}

// abandon gives up and logs the call with a number, and reports whether it was still running. Its stack contains marker.
func (g *Guard) abandon(r *Run, number int, call core.CallInfo, limit time.Duration, marker string) bool {
	stack := "omitted: see the previous lines"
	if g.stacks.allow(call.Operation) {
		stack = stackOf(marker) // first: an abandoned call ends at its next access to the state
	}
	if !r.abandon(number, &g.runaways) {
		return false
	}
	g.TimedOut(call, limit, stack)
	return true
}
