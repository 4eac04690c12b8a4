package respapi

import (
	"context"
	"fmt"
	"time"
)

// drainGrace is how long Shutdown waits for the rest of a call that is arriving. A healthy client
// sends a call at once.
const drainGrace = time.Second

// connState is the state of a connection, similar to http.ConnState.
type connState = int32

const (
	// stateIdle: the server waits for the client. The goroutine that changes it to stateClosed may close the
	// connection.
	stateIdle connState = iota
	// stateActive: the server owes a reply.
	stateActive
	stateClosed
)

// Shutdown stops accepting connections, closes idle ones, and waits for calls in progress until ctx
// is cancelled. Blocked commands get no reply, as in Redis. It waits one second for the rest of a call that has begun to arrive.
func (s *Server) Shutdown(ctx context.Context) error {
	defer s.logQueue.Flush(ctx)
	s.stopListening()
	for _, c := range s.clients() {
		if !c.reader.partial.Load() {
			c.closeIfIdle()
		}
	}
	defer time.AfterFunc(drainGrace, func() {
		for _, c := range s.clients() {
			c.closeIfIdle()
		}
	}).Stop()
	defer context.AfterFunc(ctx, s.end)()
	s.serving.Wait()
	s.peers.dialer.Close()
	if s.census != nil {
		s.census.Leave()
	}
	if ctx.Err() != nil {
		return fmt.Errorf("wait for Redis calls in progress: %w", context.Cause(ctx))
	}
	s.cancel()
	return nil
}

// stopListening closes the listeners. From then on, connections end after their next reply.
func (s *Server) stopListening() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.draining.Store(true)
	s.drain()
	for listener := range s.listeners {
		_ = listener.Close() // Serve closes it too
	}
}

// end cancels the running calls and closes all connections.
func (s *Server) end() {
	s.cancel()
	for _, c := range s.clients() {
		_ = c.net.Close() // it interrupts reads and writes
	}
}

// dismiss closes the connection as soon as no reply is owed, so that the outcome of each command that ran is known.
func (c *conn) dismiss() {
	c.dismissed.Store(true)
	c.closeIfIdle()
}

// closeIfIdle closes the connection unless a reply is owed.
func (c *conn) closeIfIdle() {
	if c.state.CompareAndSwap(stateIdle, stateClosed) {
		_ = c.net.Close() // the client notices in any case
	}
}
