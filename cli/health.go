package cli

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"path"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/sys/ports"
)

// healthBytesMax bounds the answer of /readyz, which is a sentence about at most 32 addresses.
const healthBytesMax = 64 << 10

func (p *program) healthCommand() *cobra.Command {
	var addr string
	var local bool
	timeout := settings.PositiveDuration(5 * time.Second)
	cmd := &cobra.Command{
		Use:   "health",
		Short: "Check whether a node is ready, for use as a container probe",
		Long: `Check whether a node is ready: it is in contact with a leader that can commit, it has
caught up, and its disk works. The command requests /readyz, which needs neither TLS nor
a login.

The exit code is 0 if the node is ready and 1 otherwise, as Docker's HEALTHCHECK expects.
Use --local if a failed check restarts the node or hides it from its peers, because
neither helps a cluster to elect a leader.`,
		GroupID: process.GroupClient,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			hostPort, _, _ := strings.Cut(addr, "/")
			if err := settings.CheckAddress(hostPort, settings.DefaultHTTP); err != nil {
				return failure.Usage("--http: %v", err)
			}
			ctx, cancel := context.WithTimeout(cmd.Context(), time.Duration(timeout))
			defer cancel()
			if err := askReady(ctx, remote.DialHTTP(p.Network, time.Duration(timeout)), addr, local); err != nil {
				return err
			}
			_, err := fmt.Fprintln(p.Out, "ready")
			return failure.OfOutput(err)
		},
	}
	cmd.Flags().StringVar(&addr, "http", settings.DefaultHTTP, "address of the node's HTTP API, including any path prefix; the host defaults to this machine")
	cmd.Flags().BoolVar(&local, "local", false, "do not require a leader: check only that the node is running and its disk responds")
	cmd.Flags().Var(&timeout, "timeout", "time limit")
	return cmd
}

// askReady returns why the node at an HTTP address is not ready.
func askReady(ctx context.Context, connect func(ctx context.Context, _, addr string) (net.Conn, error), addr string, local bool) error {
	addr, prefix, _ := strings.Cut(addr, "/")
	if host, port, _ := net.SplitHostPort(addr); ports.IsWildcard(host) {
		addr = net.JoinHostPort("127.0.0.1", port)
	}
	url := "http://" + addr + path.Join("/", prefix, "readyz")
	if local {
		url += "?local"
	}
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, url, nil)
	if err != nil {
		return failure.Usage("--http: %v", err)
	}
	direct := http.Transport{DialContext: connect, DisableKeepAlives: true} // without the proxy that a container may have in its environment
	response, err := direct.RoundTrip(request)
	if err != nil {
		return failure.New("no node answers HTTP at %s: %v", addr, err)
	}
	defer response.Body.Close()
	var answer struct {
		Ready bool
		Error string
	}
	err = json.NewDecoder(io.LimitReader(response.Body, healthBytesMax)).Decode(&answer)
	switch {
	case err == nil && answer.Ready:
		return nil
	case answer.Error != "":
		return failure.New("%s", answer.Error)
	}
	return failure.New("%s is not a node: it answers /readyz with %s", addr, response.Status)
}
