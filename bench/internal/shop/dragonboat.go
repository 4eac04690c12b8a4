package shop

import (
	"context"
	"encoding/binary"
	"errors"
	"time"

	"github.com/lni/dragonboat/v4"
	"github.com/lni/dragonboat/v4/client"
)

// Dragonboat is the Store of a shard whose state machine is a Machine. It uses no sessions, which dragonboat does not
// support with a state on disk. Each context must have a deadline.
type Dragonboat struct {
	host    *dragonboat.NodeHost
	session *client.Session
}

// NewDragonboat returns the store of a shard.
func NewDragonboat(host *dragonboat.NodeHost, shard uint64) Dragonboat {
	return Dragonboat{host, host.GetNoOPSession(shard)}
}

// commandBytes has room for each command of the load.
const commandBytes = 64

// Add implements Store.
func (d Dragonboat) Add(ctx context.Context, a Add) (int64, error) {
	return d.propose(ctx, append(newCommand(counterSpace), a.Name...))
}

// Transfer implements Store. The proposer adds the time, which must be the same on all nodes.
func (d Dragonboat) Transfer(ctx context.Context, t Transfer) (int64, error) {
	return d.propose(ctx, appendInts(newCommand(accountSpace), t.From, t.To, t.Cents, time.Now().UnixNano()))
}

// Place implements Store.
func (d Dragonboat) Place(ctx context.Context, p Place) error {
	_, err := d.propose(ctx, appendOrder(appendInts(newCommand(orderSpace), p.ID), p.Order))
	return err
}

// State implements Store.
func (d Dragonboat) State(ctx context.Context) (State, error) {
	state, err := d.host.SyncRead(ctx, d.session.ShardID, nil)
	if err != nil {
		return State{}, err
	}
	return state.(State), nil
}

// propose repeats a command for as long as dragonboat's queue is full.
func (d Dragonboat) propose(ctx context.Context, command []byte) (int64, error) {
	for {
		result, err := d.host.SyncPropose(ctx, d.session, command)
		if !errors.Is(err, dragonboat.ErrSystemBusy) {
			return int64(result.Value), err
		}
		time.Sleep(time.Millisecond)
	}
}

// newCommand begins a command with the key space of its table.
func newCommand(space byte) []byte { return append(make([]byte, 0, commandBytes), space) }

// appendInts appends numbers of 8 bytes. Those that are not negative keep their order.
func appendInts(b []byte, numbers ...int64) []byte {
	for _, n := range numbers {
		b = binary.BigEndian.AppendUint64(b, uint64(n))
	}
	return b
}

// intAt returns number i of appendInts.
func intAt(b []byte, i int) int64 { return int64(binary.BigEndian.Uint64(b[8*i:])) }

// appendOrder appends the cents, the length of the customer in one byte, the customer and the state.
func appendOrder(b []byte, o Order) []byte {
	b = append(appendInts(b, o.Cents), byte(len(o.Customer)))
	return append(append(b, o.Customer...), o.State...)
}

// orderFields returns the indexed fields of an encoded order.
func orderFields(b []byte) (customer, state []byte) {
	length, texts := b[8], b[9:]
	return texts[:length], texts[length:]
}
