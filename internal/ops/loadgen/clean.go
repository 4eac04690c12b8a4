package loadgen

import (
	"context"
	"log/slog"
	"net"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/callreply"
)

// DeleteKeys deletes all keys that begin with KeyPrefix. It starts over until there are none, since
// a call that was given up may still be applied.
func (l *Load) DeleteKeys(ctx context.Context) error {
	dial := func(ctx context.Context, addr string) (net.Conn, error) {
		return l.dialMember(ctx, respProtocol{l}, addr)
	}
	c, err := client.Open(l.Service, client.Config{Addrs: l.reached, Login: l.Login, Timeout: l.Timeout, Dial: dial, Log: slog.New(slog.DiscardHandler)})
	if err != nil {
		return err
	}
	defer c.Close()
	for {
		deleted, err := deleteKeys(ctx, c)
		if err != nil || deleted == 0 {
			return err
		}
	}
}

// deleteKeys deletes the keys batch by batch. It calls kv.DeletePrefix by its name, so that a program without package kv need not
// compile it.
func deleteKeys(ctx context.Context, c *client.Client) (deleted int64, err error) {
	op, ok := bridge.OperationIn(c.Service(), "DELETE_PREFIX", 0)
	if !ok {
		return 0, quorate.Errorf(quorate.CodeUnknownOperation, "the service has no operation DELETE_PREFIX")
	}
	for after, more := "", true; more; {
		args, err := callargs.FromText(op, [][]byte{[]byte(KeyPrefix), []byte("false"), []byte(after)})
		if err != nil {
			return deleted, err
		}
		reply := c.Execute(ctx, []quorate.Call{bridge.Wire{Name: op.Name(), Args: args}.Call()})[0]
		if reply.Err == nil {
			reply.Value, reply.Err = callreply.Shown(reply.Value)
		}
		if reply.Err != nil {
			return deleted, reply.Err
		}
		deleted += reply.Value.Field("keys").Int()
		after, more = reply.Value.Field("next").Text(), reply.Value.Field("more").Bool()
	}
	return deleted, nil
}
