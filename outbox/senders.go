package outbox

import (
	"context"
	"fmt"
	"runtime/debug"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/calls/usercode"
	"github.com/quorate/quorate/internal/core"
)

// A sender is a goroutine that makes one attempt after the other. If attempts for some keys took all senders until their timeout, they
// would hold up the other keys. So a new goroutine replaces the sender of a slow attempt, while there is a slot for that. It always
// replaces a sender that hangs: Go cannot stop a function that ignores its context.

const (
	// slowAfter is the duration from which an attempt is slow.
	slowAfter = time.Second
	// hangPause is how long after the end of its context a sender counts as hanging.
	hangPause = time.Second
)

// stage is how far an attempt has come. It only rises.
type stage uint8

const (
	sending stage = iota
	slow          // the sender is replaced, and the attempt has an element of slowSlots
	hanging       // the sender is replaced
	returned
)

// progress is shared by a sender and its timers.
type progress struct {
	// mu guards stage. A timer holds it while it starts a sender: the old one still counts in running then, so Wait has not returned.
	mu    sync.Mutex
	stage stage
}

func (d *delivery) startSender(term context.Context) { d.running.Go(func() { d.sendAll(term) }) }

// awaitSenders follows the end of the term. It does not wait for senders that hang.
func (d *delivery) awaitSenders() {
	ended := make(chan struct{})
	go func() {
		d.running.Wait()
		close(ended)
	}()
	select {
	case <-ended:
	case <-time.After(hangPause):
	}
}

// sendAll is the loop of a sender.
func (d *delivery) sendAll(term context.Context) {
	for isReplaced := false; !isReplaced && term.Err() == nil; {
		select {
		case a := <-d.unsent:
			a.skipped = a.changed.Load()
			isReplaced = a.Err == nil && !a.skipped && d.sendOne(term, a)
			a.Row.Release()
			d.finished <- a
		case <-term.Done():
		}
	}
}

// sendOne sets the error of an attempt, and reports whether its sender was replaced meanwhile.
func (d *delivery) sendOne(term context.Context, a *attempt) (isReplaced bool) {
	ctx, cancel := context.WithTimeout(term, d.timeout)
	defer cancel()
	if d.slowMax > 0 {
		defer time.AfterFunc(slowAfter, func() { d.replaceSlow(term, a) }).Stop()
	}
	hangsAfter := max(d.timeout+hangPause, d.timeout) // the sum may overflow
	defer time.AfterFunc(hangsAfter, func() { d.replaceHanging(term, a) }).Stop()
	a.Err = d.call(ctx, a.Row)

	a.progress.mu.Lock()
	defer a.progress.mu.Unlock()
	if a.progress.stage == slow {
		<-d.slowSlots
	}
	isReplaced, a.progress.stage = a.progress.stage != sending, returned
	return isReplaced
}

// replaceSlow replaces the sender of an attempt, unless the attempt has ended or there is no slot for it.
func (d *delivery) replaceSlow(term context.Context, a *attempt) {
	a.progress.mu.Lock()
	defer a.progress.mu.Unlock()
	if a.progress.stage != sending {
		return
	}
	select {
	case d.slowSlots <- struct{}{}:
		a.progress.stage = slow
		d.startSender(term)
		d.slowed <- a
	default:
	}
}

// replaceHanging gives up the sender of an attempt, unless the attempt has ended.
func (d *delivery) replaceHanging(term context.Context, a *attempt) {
	a.progress.mu.Lock()
	defer a.progress.mu.Unlock()
	switch a.progress.stage {
	case sending:
		d.startSender(term)
	case slow:
		<-d.slowSlots
	default:
		return
	}
	a.progress.stage = hanging
	d.hanging <- a
}

func (d *delivery) call(ctx context.Context, row *core.Slot) (err error) {
	defer func() {
		if p := recover(); p != nil {
			err = fmt.Errorf("panic: %v", p)
			usercode.Of(d.node).Log().Error("operation panicked", "operation", "outbox "+d.name, "panic", fmt.Sprintf("%v\n%s", p, debug.Stack()))
		}
	}()
	if err := ctx.Err(); err != nil { // the term has ended while the message was waiting
		return err
	}
	return d.send(ctx, row)
}
