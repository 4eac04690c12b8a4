package main

import (
	"context"
	"sync/atomic"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/durationpb"

	"github.com/quorate/quorate/examples/grpc/queuepb"
)

const (
	// attemptTimeout is how long the client waits for a node that may be paused or partitioned. It allows for an election.
	attemptTimeout = 5 * time.Second
	// retryPause is the time between two attempts.
	retryPause = 50 * time.Millisecond
)

// client calls a cluster, and fails over to the next node. It uses only gRPC, as a client in any language would. It is
// safe for concurrent use.
type client struct {
	conns []*grpc.ClientConn
	// current is the index of the node that replied most recently.
	current atomic.Int64
}

// newClient returns a client for the nodes at addrs. It connects on demand.
func newClient(addrs []string, options ...grpc.DialOption) (*client, error) {
	options = append(options, grpc.WithTransportCredentials(insecure.NewCredentials()))
	c := new(client)
	for _, addr := range addrs {
		conn, err := grpc.NewClient(addr, options...)
		if err != nil {
			c.close()
			return nil, err
		}
		c.conns = append(c.conns, conn)
	}
	return c, nil
}

func (c *client) close() {
	for _, conn := range c.conns {
		_ = conn.Close() // it fails only if it is closed already
	}
}

// push appends a text to a queue. All attempts have the same id, so the text is appended once.
func (c *client) push(ctx context.Context, id, queue, text string) (*queuepb.PushResponse, error) {
	return retry(ctx, c, time.Now(), func(ctx context.Context, node queuepb.QueueClient) (*queuepb.PushResponse, error) {
		return node.Push(ctx, &queuepb.PushRequest{Id: id, Queue: queue, Text: text})
	})
}

// pop removes the oldest text of a queue. All attempts have the same id, so a lost reply loses no text. Each
// attempt waits for the time that is left.
func (c *client) pop(ctx context.Context, id, queue string, wait time.Duration) (*queuepb.PopResponse, error) {
	until := time.Now().Add(wait)
	return retry(ctx, c, until, func(ctx context.Context, node queuepb.QueueClient) (*queuepb.PopResponse, error) {
		return node.Pop(ctx, &queuepb.PopRequest{Id: id, Queue: queue, Wait: durationpb.New(max(time.Until(until), 0))})
	})
}

func (c *client) leader(ctx context.Context) (*queuepb.LeaderResponse, error) {
	return retry(ctx, c, time.Now(), func(ctx context.Context, node queuepb.QueueClient) (*queuepb.LeaderResponse, error) {
		return node.Leader(ctx, &queuepb.LeaderRequest{})
	})
}

// retry makes an idempotent call on each node in turn, until a node replies or ctx is done. A node may block
// the call up to the time until.
func retry[R any](ctx context.Context, c *client, until time.Time, call func(context.Context, queuepb.QueueClient) (R, error)) (R, error) {
	for i := c.current.Load(); ; i = (i + 1) % int64(len(c.conns)) {
		attempt, cancel := context.WithTimeout(ctx, max(time.Until(until), 0)+attemptTimeout)
		response, err := call(attempt, queuepb.NewQueueClient(c.conns[i]))
		cancel()
		if !isRetryable(err) {
			c.current.Store(i)
			return response, err
		}
		select {
		case <-time.After(retryPause):
		case <-ctx.Done():
			return response, err
		}
	}
}

// isRetryable reports whether another attempt may succeed. The call may have taken effect.
func isRetryable(err error) bool {
	code := status.Code(err)
	return code == codes.Unavailable || code == codes.ResourceExhausted || code == codes.DeadlineExceeded
}
