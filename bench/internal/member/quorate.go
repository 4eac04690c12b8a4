package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

// startMax limits the time until a leader is found.
const startMax = 30 * time.Second

// quorateMember is a Quorate node. Its writer needs the built-in service.
type quorateMember struct{ *node.Node }

func openQuorate(config Config) (member, error) { return openNode(kv.Service, config) }

func openNode(service *quorate.Service, config Config) (quorateMember, error) {
	ctx, cancel := context.WithTimeout(context.Background(), startMax)
	defer cancel()
	n, err := node.Start(service, node.Config{
		Dir:  config.Dir,
		Peer: config.Peers[config.ID],
		Join: config.Peers,
		Log:  slog.New(slog.DiscardHandler),
	})
	if err != nil {
		return quorateMember{}, fmt.Errorf("open node %d: %w", config.ID, err)
	}
	if err := awaitCluster(ctx, n, config); err != nil {
		return quorateMember{}, fmt.Errorf("start node %d: %w", config.ID, errors.Join(err, n.Close(ctx)))
	}
	return quorateMember{n}, nil
}

// awaitCluster waits until a node serves. The first node founds the cluster, which is only safe because its data is thrown away.
func awaitCluster(ctx context.Context, n *node.Node, config Config) error {
	if config.ID == 0 && n.Cluster() == "" {
		if _, err := n.Init(ctx, node.InitOptions{}); err != nil {
			return err
		}
	}
	return n.Ready(ctx)
}

// awaitLeader returns within a millisecond of the moment when a restarted node knows a leader. The node may not be ready yet.
func awaitLeader(ctx context.Context, n *node.Node, config Config) error {
	if n.Cluster() == "" {
		return awaitCluster(ctx, n, config)
	}
	for {
		if _, known := n.Leader(); known {
			return nil
		}
		if !backoff.Sleep(ctx, time.Millisecond) {
			return fmt.Errorf("wait for a leader: %w", context.Cause(ctx))
		}
	}
}

// flush begins a backup and refuses its first bytes. By then the node has caught up and flushed its state, but has read no rows.
func flush(n member) error {
	server, ok := n.(serverMember)
	if !ok {
		return errors.New("only a server of Quorate can flush")
	}
	reader, writer := io.Pipe()
	_ = reader.Close() // never fails
	if err := server.Backup(context.Background(), writer); !errors.Is(err, io.ErrClosedPipe) {
		return fmt.Errorf("begin a backup: %w", err)
	}
	return nil
}

func (m quorateMember) leads() bool {
	ctx, cancel := context.WithTimeout(context.Background(), time.Second)
	defer cancel()
	status := m.Status(ctx)
	return status.Leader == status.ID
}

func (m quorateMember) writer(random *rand.Rand, keys int) loop.Call {
	put := kv.Put{Value: values.Bytes(value)}
	return func(ctx context.Context) error {
		put.Key = kv.Key(key(random, keys))
		_, err := quorate.Do(ctx, m.Node, put)
		return err
	}
}

func (m quorateMember) refused(err error) bool { return quorate.CodeOf(err) == quorate.CodeOverloaded }

func (m quorateMember) close() {
	ctx, cancel := context.WithTimeout(context.Background(), startMax)
	defer cancel()
	_ = m.Close(ctx) // the data is not needed any more
}
