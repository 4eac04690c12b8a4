package client

import (
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/invariant"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
)

// callsWaitingMax and bytesWaitingMax bound the calls in flight in one client. More are refused. One
// node has the same limits.
const (
	callsWaitingMax = 64 << 10
	bytesWaitingMax = 64 << 20
)

// upkeepShare is the part of these limits that upkeep gets in addition, one in so many. Upkeep that waits gets as much
// again, because it may wait for minutes.
const upkeepShare = 16

// admit counts calls as in flight, or refuses all of them. The caller passes their number and size to remove.
func (c *Client) admit(calls []quorate.Call) (counted *inflight, bytes int, err error) {
	counted = &c.inflight
	if bytes, err = counted.add(calls, 1); err == nil || !bridge.AllUpkeep(c.service, calls) {
		return counted, bytes, err
	}
	counted = &c.upkeep
	if bridge.Waits(calls) {
		counted = &c.waitingUpkeep
	}
	bytes, err = counted.add(calls, upkeepShare)
	return counted, bytes, err
}

// inflight limits the calls in flight. The zero value is ready.
type inflight struct {
	// mu guards the fields below.
	mu    sync.Mutex
	calls int
	bytes int // of these calls
}

// add counts calls as in flight and returns their size, or refuses all of them. The limits are divided by share.
func (f *inflight) add(calls []quorate.Call, share int) (bytes int, err error) {
	for i := range calls {
		bytes += entry.CallSize(&calls[i])
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	// An idle client accepts any slice: it is in the memory of its caller already.
	if f.calls > 0 && (f.calls+len(calls) > callsWaitingMax/share || f.bytes+bytes > bytesWaitingMax/share) {
		return 0, quorate.Errorf(quorate.CodeOverloaded, "the client already has %d calls of %d bytes in flight; try later", f.calls, f.bytes)
	}
	f.calls += len(calls)
	f.bytes += bytes
	return bytes, nil
}

// remove undoes add once the callers have their replies.
func (f *inflight) remove(calls, bytes int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls -= calls
	f.bytes -= bytes
	invariant.Must(f.calls >= 0 && f.bytes >= 0, "no more calls are removed than were added")
}
