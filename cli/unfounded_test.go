package cli_test

import (
	"context"
	"log/slog"
	"net"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
	"github.com/quorate/quorate/server"
)

func TestBeforeInit_EachCommandSaysSoOnce(t *testing.T) {
	for _, hasSecret := range []bool{false, true} {
		inBubble(t, func(t *testing.T) {
			b, _ := bubbleOf(t)
			peer, addr := nobody(t), nobody(t)
			config := server.Config{RESP: addr, Log: slog.New(slog.DiscardHandler)}
			config.Node = platform.With(
				node.Config{Dir: "data", Peer: peer, Join: []string{peer}, Listen: b.network.Listen, Dial: b.network.Host("127.0.0.1").Dial},
				platform.Platform{FS: vfs.NewMem(), ListenForClients: func(_, addr string) (net.Listener, error) { return b.network.Listen(addr) }})
			access := []string{"--addr", addr, "--timeout", "2s"}
			if hasSecret {
				file := mustWrite(t, "secret", pki.NewSecret())
				secret, err := pki.OpenSecret(file, nil)
				must(t, err)
				config.Secret, access = secret, append(access, "--secret-file", file)
			}
			s, err := server.New(orders, config)
			must(t, err)
			ctx, stop := context.WithCancel(t.Context())
			ended := make(chan error)
			go func() { ended <- s.Run(ctx) }()
			_, err = s.Node(ctx)
			must(t, err)
			for _, line := range []string{
				"status", "members", "top -n 1", "put k v", "get k", "watch", "lock job", "locks", "export -", "import -", "backup -", "rows get kv k",
				"rows list kv", "verify", "log-level", "members remove n2", "members make-leader n2", "members set-voters 3", "members --wait healthy",
				"upgrade status", "upgrade finish", "users", "users set ann on", "audit", "bench --duration 1s",
			} {
				got := runService(t.Context(), t, orders, `{"key":"k","value":1}`, append(strings.Fields(line), access...)...)
				said := got.out + got.log
				if strings.Count(said, "Node.Init") != 1 || strings.Contains(said, "no node was reached") || strings.Contains(said, "returns by itself") {
					t.Errorf("%s, with a secret %t: %+v", line, hasSecret, got)
				}
			}
			stop()
			must(t, <-ended)
		})
	}
}
