package inflight_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/inflight"
)

func TestCalls_Wait_RefusesNewCallsAndAwaitsTheOthers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		closing, beginClose := context.WithCancel(t.Context())
		calls := inflight.New(closing)
		var ended atomic.Int32
		serve := func(ctx context.Context) {
			<-ctx.Done()
			ended.Add(1)
		}
		if !calls.Run(serve) || !calls.RunUntilClosing(serve) {
			t.Fatal("a call was refused before Wait")
		}
		beginClose()
		patience, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if idle := calls.Wait(patience); idle || ended.Load() != 1 {
			t.Errorf("while the replica closes, Wait = %v and %d calls have ended; want false and 1", idle, ended.Load())
		}
		if calls.Add() || calls.Run(serve) {
			t.Error("a call was accepted after Wait")
		}
		calls.Force()
		if idle := calls.Wait(t.Context()); !idle || ended.Load() != 2 {
			t.Errorf("after Force, Wait = %v and %d calls have ended; want true and 2", idle, ended.Load())
		}
	})
}
