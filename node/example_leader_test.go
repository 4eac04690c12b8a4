package node_test

import (
	"context"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// oracle issues increasing timestamps from memory. Each term reserves a range above all earlier ranges.
type oracle struct {
	node *node.Node
	term uint64
	last atomic.Int64
	end  int64
}

func (o *oracle) timestamp(ctx context.Context) (int64, error) {
	next := o.last.Add(1)
	if next > o.end {
		return 0, quorate.Errorf(quorate.CodeOverflow, "the range is used up")
	}
	// Without this, a deposed leader could answer after its successor has issued a higher timestamp.
	if err := o.node.ConfirmTerm(ctx, o.term); err != nil {
		return 0, err
	}
	return next, nil
}

func ExampleNode_ConfirmTerm() {
	dir, err := os.MkdirTemp("", "oracle")
	if err != nil {
		panic(err)
	}
	defer os.RemoveAll(dir)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n, err := node.Open(ctx, kv.Service, node.Config{Dir: dir, Peer: "127.0.0.1:0", Alone: true})
	if err != nil {
		panic(err)
	}
	defer n.Close(context.WithoutCancel(ctx))

	err = n.RunOnLeader(ctx, func(ctx context.Context, term uint64) error {
		const size = 1 << 32
		ranges, err := quorate.Do(ctx, n, kv.Inc{Key: "ranges"})
		if err != nil {
			return err
		}
		o := &oracle{node: n, term: term, end: ranges * size}
		o.last.Store(o.end - size)
		fmt.Println(o.timestamp(ctx)) // a server would answer its requests here, until ctx ends
		return nil
	})
	fmt.Println(err)
	// Output:
	// 1 <nil>
	// <nil>
}
