package client_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

const largeBytes = 1_000_000

func putLarge(ctx context.Context, on quorate.Executor, options ...quorate.Option) error {
	value := make([]byte, largeBytes)
	rand.NewChaCha8([32]byte{}).Read(value)
	_, err := quorate.Do(ctx, on, kv.Put{Key: "large", Value: values.Bytes(value)}, options...)
	return err
}

func getLarge(ctx context.Context, on quorate.Executor, options ...quorate.Option) error {
	_, err := quorate.Ask(ctx, on, kv.Get{Key: "large"}, options...)
	return err
}

func watchLarge(ctx context.Context, on quorate.Executor, _ ...quorate.Option) error {
	for _, err := range kv.Watch(ctx, on, 0) {
		return err
	}
	return ctx.Err()
}

// expectTraffic checks that each of some large values has crossed the client's link at most once in each direction.
func (a *ailing) expectTraffic(count int) {
	a.t.Helper()
	if sent, received := a.net.Traffic("c"); int(max(sent, received)+largeBytes/2)/largeBytes != count {
		a.t.Errorf("%d bytes were sent and %d received for %d large values", sent, received, count)
	}
}

// A value takes 40 s, which is longer than any attempt and than the step of a watch.
func TestClient_SlowLink_CarriesEachValueOnce(t *testing.T) {
	wait := []quorate.Option{quorate.Wait(time.Second)}
	for name, c := range map[string]struct {
		call    func(context.Context, quorate.Executor, ...quorate.Option) error
		callers int
		options []quorate.Option
	}{
		"puts":        {putLarge, 2, nil},
		"gets":        {getLarge, 2, nil},
		"waiting put": {putLarge, 1, wait},
		"waiting get": {getLarge, 1, wait},
		"watch":       {watchLarge, 1, nil},
	} {
		t.Run(name, func(t *testing.T) {
			withAiling(t, 0, func(a *ailing) {
				a.must(putLarge(a.t.Context(), a.nodes[0]))
				a.net.LimitBandwidth("c", largeBytes/40)
				var callers sync.WaitGroup
				for range c.callers {
					callers.Go(func() {
						if err := c.call(within(a.t, 3*time.Minute), a.client, c.options...); err != nil {
							a.t.Error(err)
						}
					})
				}
				callers.Wait()
				a.expectTraffic(c.callers)

				began := time.Now()
				err := c.call(within(a.t, 20*time.Second), a.client, c.options...)
				if took := time.Since(began); err == nil || took > 20*time.Second {
					a.t.Errorf("a call with a deadline of 20 s returned %v after %v", err, took)
				}
			})
		})
	}
}

// A single caller writes its frame itself. It must not wait for the link, and the connection's writer must send the rest.
func TestClient_SlowLink_TakesAFrameInParts(t *testing.T) {
	withAiling(t, 0, func(a *ailing) {
		put := func(ctx context.Context) error {
			_, err := quorate.Do(ctx, a.client, kv.Put{Key: "k", Value: values.Bytes(make([]byte, 60_000))})
			return err
		}
		a.must(put(a.t.Context()))
		a.net.LimitBandwidth("c", 200_000)
		began := time.Now()
		if err := put(a.t.Context()); err != nil || time.Since(began) > 650*time.Millisecond {
			a.t.Errorf("a frame and its reply, which need 300 ms each, returned %v after %v", err, time.Since(began))
		}
		began = time.Now()
		if err := put(within(a.t, 50*time.Millisecond)); err == nil || time.Since(began) != 50*time.Millisecond {
			a.t.Errorf("a call with a deadline of 50 ms returned %v after %v", err, time.Since(began))
		}
	})
}

func TestClient_SlowLink_NodeFallsSilent_IsLeft(t *testing.T) {
	for _, call := range []func(context.Context, quorate.Executor, ...quorate.Option) error{putLarge, getLarge} {
		withAiling(t, 1, func(a *ailing) {
			a.must(putLarge(a.t.Context(), a.nodes[0]))
			a.net.LimitBandwidth("c", largeBytes/4)
			time.AfterFunc(time.Second, func() {
				a.net.Cut("c", hostOf(1))
				a.net.LimitBandwidth("c", 0)
			})
			began := time.Now()
			err := call(within(a.t, time.Minute), a.client)
			if silence := time.Since(began) - time.Second; err != nil || silence > 1100*time.Millisecond {
				a.t.Errorf("the call returned %v after %v of silence", err, silence)
			}
		})
	}
}

func TestClient_SlowReplication_SendsALargeValueOnce(t *testing.T) {
	for used := range 2 {
		withAiling(t, used, func(a *ailing) {
			for i := range a.nodes {
				a.net.LimitBandwidth(hostOf(i), largeBytes/4)
			}
			a.must(putLarge(within(a.t, time.Minute), a.client))
			a.expectTraffic(1)
		})
	}
}

// A commit takes longer than a first attempt. A call may wait for two syncs, after two for the frame before it, and the
// client may move once: 8 s in all.
func TestClient_SlowDisksEverywhere_Serve(t *testing.T) {
	for used := range 2 {
		t.Run(fmt.Sprint("node ", used), func(t *testing.T) {
			withAiling(t, used, func(a *ailing) {
				for i := range a.syncTimes {
					a.syncTimes[i].Store(int64(time.Second))
				}
				var callers sync.WaitGroup
				for range 3 {
					callers.Go(func() {
						for range 5 {
							ctx, cancel := context.WithTimeout(a.t.Context(), 9*time.Second)
							if _, err := inc(ctx, a.client, "hits"); err != nil {
								a.t.Error(err)
							}
							cancel()
						}
					})
					time.Sleep(100 * time.Millisecond)
				}
				callers.Wait()
			})
		})
	}
}
