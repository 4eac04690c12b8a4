package transport

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"sync/atomic"
)

// replyTo returns the function that answers the call with the given id. Only its first call counts.
func (in *incoming) replyTo(id uint64) func(body []byte, err error) {
	var replied atomic.Bool
	return func(body []byte, err error) {
		if !replied.CompareAndSwap(false, true) {
			return
		}
		<-in.unanswered
		// A closed connection takes no answers, and its dialer knows that it is closed.
		if err := in.answer(id, body, err); errors.Is(err, errFull) {
			in.end(fmt.Errorf("the dialer does not read its answers: %w", err))
		}
	}
}

// answer queues the answer of a handler.
func (in *incoming) answer(id uint64, body []byte, err error) error {
	if in.ctx.Err() != nil {
		// The handler may have returned because the connection is closing. That is not an answer,
		// and must not be sent before the connection is closed.
		return context.Cause(in.ctx)
	}
	if limit := in.class.bodyBytesMax(); err == nil && len(body) > limit {
		err = fmt.Errorf("the reply has %d bytes, limit %d", len(body), limit)
	}
	if err == nil && in.class == Calls && len(body) >= largeAnswerBytes {
		return in.answerLarge(id, body)
	}
	if err != nil {
		return in.writer.append(failureFrame(id, err))
	}
	if err := in.writer.add(frame{id: id, form: formAnswer, body: body}); err != nil {
		return err
	}
	in.writer.push(!in.class.expectsMore(len(in.unanswered)))
	return nil
}

// largeAnswerBytes is the size from which the answer to a call waits for the queue.
const largeAnswerBytes = 1 << 20

// answerLarge queues an answer once half of the queue is free. A few at the same time would otherwise close a healthy
// connection, and large results are not cached. The write timeout ends the wait if the dialer does not read.
func (in *incoming) answerLarge(id uint64, body []byte) error {
	in.largeAnswer <- struct{}{}
	defer func() { <-in.largeAnswer }()
	if err := in.writer.waitBacklog(queueBytesMax / 2); err != nil {
		return err
	}
	return in.writer.append(frame{id: id, form: formAnswer, body: body})
}

// recoverPanic closes the connection after the panic of a handler. It must be deferred.
func (in *incoming) recoverPanic(method Method, err *error) {
	cause := recover()
	if cause == nil {
		return
	}
	in.transport.config.Log.Error("transport: a handler panicked", "method", method, "class", in.class.String(), "other_node", in.from.String(),
		"panic", cause, "stack", string(debug.Stack()))
	*err = fmt.Errorf("the handler of method %d panicked: %v", method, cause)
}
