package cli

import (
	"context"
	"errors"
	"strconv"

	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/ops/dump"
	"github.com/quorate/quorate/internal/text/notation"
)

// sizeLimit is node.Config.ArgsBytesMax as a flag.
type sizeLimit int

func sizeLimitVar(flags *pflag.FlagSet, limit *int) {
	flags.Var((*sizeLimit)(limit), "size-limit", "limit on the size of arguments and rows, from 1MiB to 8MiB, if above that of the service")
}

// String implements pflag.Value.
func (l *sizeLimit) String() string { return strconv.Itoa(int(*l)) }

// Set implements pflag.Value.
func (l *sizeLimit) Set(text string) error {
	n, err := notation.Size(text)
	if err != nil {
		return err
	}
	if n != 0 && n < quorate.ArgsBytesMax || n > quorate.SizeLimitMax {
		return errors.New("must be from 1MiB to 8MiB")
	}
	*l = sizeLimit(n)
	return nil
}

// Type implements pflag.Value.
func (l *sizeLimit) Type() string { return "size" }

// sizedClient is a client whose service has the size limit of the node.
type sizedClient struct {
	quorate.Executor
	service *quorate.Service
}

// Service implements quorate.Executor.
func (c sizedClient) Service() *quorate.Service { return c.service }

// importTarget returns the cluster for an import, which divides its input by the size limit.
func (l *session) importTarget(left *omissions) dump.Cluster {
	ctx, cancel := context.WithTimeout(l.ctx, l.flags.timeout)
	defer cancel()
	limit, _ := l.client.SizeLimit(ctx) // without a node, the import fails and says where to resume
	target := l.cluster(left)
	target.Executor = sizedClient{l.client, bridge.WithSizeLimit(l.client.Service(), limit)}
	return target
}
