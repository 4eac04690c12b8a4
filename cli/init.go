package cli

import (
	"cmp"
	"encoding/json"
	"fmt"
	"net"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/node"
)

// initTimeout is the default of init --timeout. The command often runs right after the nodes were told to start.
const initTimeout = time.Minute

func (p *program) initCommand() *cobra.Command {
	in := &remote.Init{Flags: p.NewClientFlags()}
	cmd := &cobra.Command{
		Use:   "init",
		Short: "Found a new cluster of nodes that wait with serve --join",
		Long: `Found a new cluster of nodes that wait with serve --join.

Run it once, with the address of any of those nodes. It waits until the timeout for
every node in --join to start. If the nodes have --restore, the cluster begins with
that backup. If a cluster with a leader answers, init changes nothing and succeeds.

Do not run it for a cluster that has existed, unless its data is permanently lost,
and never as a part of starting a node: the new cluster is empty.

It needs the rights of an administrator. Before there is a cluster, that is whoever
has the secret or the password with which the node runs.

For an application that has only a peer port, give that port as --addr, with the
credentials of its nodes: --secret-file, or --peer-cert, --peer-key and --peer-ca.`,
		Example: "  " + p.Name + " init --addr 10.0.0.1:7301 --secret-file secret",
		GroupID: process.GroupServer,
		Args:    settings.NoWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := in.Check(); err != nil {
				return err
			}
			if err := in.Peer.Read(in.Secret); err != nil {
				return err
			}
			if cmd.Flags().Changed("voters") {
				if err := membership.CheckVoters(in.Options.Voters); err != nil {
					return failure.Usage("--voters: %v", err)
				}
			}
			result, interrupted, f := in.Run(cmd.Context())
			if f != nil {
				return f
			}
			if in.Output.Value != screen.Table {
				return failure.OfOutput(json.NewEncoder(p.Out).Encode(result))
			}
			_, err := fmt.Fprintln(p.Out, p.describeInit(result, interrupted, in.Options.Voters))
			return failure.OfOutput(err)
		},
	}
	in.AddTo(cmd)
	in.Peer.AddTo(cmd)
	cmd.Flags().Lookup("addr").Usage = "Redis or peer address of a node"
	in.DefaultTimeout(cmd, initTimeout)
	cmd.Flags().Lookup("timeout").Usage = "how long to wait for the nodes to start and elect a leader"
	cmd.Flags().IntVar(&in.Options.Voters, "voters", 0, "number of voters; further members are standbys (default: the voting nodes in --join, at least 3)")
	return cmd
}

// describeInit returns the result of init in a sentence. interrupted is true if an earlier attempt may have founded the cluster.
func (p *program) describeInit(result node.InitResult, interrupted bool, voters int) string {
	cluster, leader := screen.Escape(result.Cluster), screen.Escape(result.Leader)
	switch {
	case result.Founded && result.Restored:
		return fmt.Sprintf("founded cluster %s from the backup; %s leads", cluster, leader)
	case result.Founded:
		return fmt.Sprintf("founded cluster %s; %s leads", cluster, leader)
	case interrupted:
		return fmt.Sprintf("cluster %s has formed; %s leads", cluster, leader)
	}
	text := fmt.Sprintf("cluster %s exists already, and %s leads: nothing was changed", cluster, leader)
	if voters != 0 {
		text += fmt.Sprintf("\nTo change its number of voters, run: %s members set-voters %d", p.Name, voters)
	}
	return text
}

// initAtPeerPort returns the command that founds the cluster of a node without a Redis port.
func (s *serverFlags) initAtPeerPort() string {
	addr := cmp.Or(s.config.Advertise, s.config.Peer)
	if host, port, err := net.SplitHostPort(addr); err == nil && (host == "" || net.ParseIP(host).IsUnspecified()) {
		addr = net.JoinHostPort("localhost", port)
	}
	command := s.program.Typed() + s.program.withOwnNames(" init ") + screen.TypedFlag("addr", addr)[1:]
	switch f := &s.security; {
	case f.peerCert != "":
		return command + screen.TypedFlag("peer-cert", f.peerCert) + screen.TypedFlag("peer-key", f.peerKey) + screen.TypedFlag("peer-ca", f.peerCA)
	case f.secretFile != "":
		return command + screen.TypedFlag("secret-file", f.secretFile)
	}
	return command
}
