package remote

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/dial"
)

const (
	// headStart is how long an address may be silent before the next address is tried too, as in package client.
	headStart = 150 * time.Millisecond
	// fallbackWait is how long the remaining addresses may be silent after a node has refused a command.
	fallbackWait = time.Second
)

// nextAddrs orders the addresses that a command has not tried yet, within a share of its time. After a refusal it
// returns none if all are silent, since they would take the time in which the refusal can be reported or retried.
func (r *Flags) nextAddrs(ctx context.Context, addrs []string, share time.Duration, refused bool) []string {
	if refused {
		return r.responsiveFirst(ctx, addrs, min(share, fallbackWait))
	}
	if len(addrs) > 1 {
		if ordered := r.responsiveFirst(ctx, addrs, share); ordered != nil {
			return ordered
		}
	}
	return addrs
}

// responsiveFirst returns the addresses with the first one that responds at the front, or nil if none responds in
// time. It sends a harmless question, because a command must run on one node at a time.
func (r *Flags) responsiveFirst(ctx context.Context, addrs []string, timeout time.Duration) []string {
	ctx, cancel := context.WithTimeout(dial.WithConnectTimeout(ctx, timeout), timeout)
	defer cancel()
	responded := make(chan int, len(addrs))
	var asking sync.WaitGroup
	for i := 0; i < len(addrs) && ctx.Err() == nil; i++ {
		ended := make(chan struct{})
		asking.Go(func() {
			defer close(ended)
			if r.responds(ctx, addrs[i]) {
				responded <- i
				cancel()
			}
		})
		select {
		case <-ended:
		case <-time.After(min(headStart, timeout/time.Duration(len(addrs)))):
		}
	}
	asking.Wait()
	if len(responded) == 0 {
		return nil
	}
	first := <-responded
	return slices.Concat(addrs[first:first+1], addrs[:first], addrs[first+1:])
}

// skipSilentNodes makes the next dial of a name with several addresses lead to a node that responds, if there is one. A
// node that hangs still accepts connections.
func (r *Flags) skipSilentNodes(ctx context.Context, addr string, share time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, share)
	defer cancel()
	count := r.network.Count(ctx, addr)
	for range count - 1 {
		asking, cancel := context.WithTimeout(ctx, min(share/time.Duration(count), fallbackWait))
		done := r.responds(asking, addr) || asking.Err() == nil
		cancel()
		if done {
			return
		}
	}
}

// responds reports whether a server at an address sends any reply. It does not log in, so that a wrong password is
// not counted twice.
func (r *Flags) responds(ctx context.Context, addr string) bool {
	_, err := NewDialer(r, func() {}).ask(ctx, addr, nil, resp.AppendCall(nil, "QUORATE", []byte("CLUSTER")))
	_, refused := errors.AsType[*Refusal](err)
	return err == nil || refused
}
