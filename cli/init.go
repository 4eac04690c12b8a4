package cli

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/node"
)

// initTimeout is the default of init --timeout. The command often runs right after the nodes were told to start.
const initTimeout = time.Minute

// initConnectTimeout bounds one attempt to connect. A machine that is still booting may drop the packets of an early attempt.
const initConnectTimeout = 5 * time.Second

func (p *program) initCommand() *cobra.Command {
	in := &initFlags{clientFlags: p.newClientFlags()}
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
		Example: "  " + p.name + " init --addr 10.0.0.1:7301 --secret-file secret",
		GroupID: groupServer,
		Args:    noWords,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if err := in.check(); err != nil {
				return err
			}
			if err := in.peer.read(in.secret); err != nil {
				return err
			}
			if cmd.Flags().Changed("voters") {
				if err := membership.CheckVoters(in.options.Voters); err != nil {
					return usage("--voters: %v", err)
				}
			}
			result, interrupted, f := in.run(cmd.Context())
			if f != nil {
				return f
			}
			if in.output.value != outputTable {
				return printed(json.NewEncoder(p.out).Encode(result))
			}
			_, err := fmt.Fprintln(p.out, p.describeInit(result, interrupted, in.options.Voters))
			return printed(err)
		},
	}
	in.addTo(cmd)
	in.peer.addTo(cmd)
	cmd.Flags().Lookup("addr").Usage = "Redis or peer address of a node"
	in.defaultTimeout(cmd, initTimeout)
	cmd.Flags().Lookup("timeout").Usage = "how long to wait for the nodes to start and elect a leader"
	cmd.Flags().IntVar(&in.options.Voters, "voters", 0, "number of voters; further members are standbys (default: the voting nodes in --join, at least 3)")
	return cmd
}

// describeInit returns the result of init in a sentence. interrupted is true if an earlier attempt may have founded the cluster.
func (p *program) describeInit(result node.InitResult, interrupted bool, voters int) string {
	cluster, leader := escape(result.Cluster), escape(result.Leader)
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
		text += fmt.Sprintf("\nTo change its number of voters, run: %s members set-voters %d", p.name, voters)
	}
	return text
}

// initFlags is the flags of init.
type initFlags struct {
	*clientFlags
	options node.InitOptions
	peer    peerPort
}

// run repeats init until a node has executed it, a node refuses it permanently, or the time is over. interrupted is true if
// the outcome of an earlier attempt is unknown.
func (in *initFlags) run(ctx context.Context) (result node.InitResult, interrupted bool, _ *failure) {
	end := time.Now().Add(in.timeout)
	var reason *quorate.Error // of the newest attempt that says more than that the time is over
	var earlier node.InitResult
	for {
		for i, addr := range in.addrs {
			share := time.Until(end) / time.Duration(len(in.addrs)-i)
			result, err := in.attempt(ctx, addr, share)
			// An attempt may found the cluster, and end before there is a leader.
			result.Founded, result.Restored = result.Founded || earlier.Founded, result.Restored || earlier.Restored
			if err == nil {
				return result, interrupted, nil
			}
			earlier = result
			interrupted = interrupted || err.OutcomeUnknown || result.Founded
			if ctx.Err() != nil {
				return result, interrupted, initUnfinished(interrupted, "interrupted")
			}
			if !isTemporary(err.Code) {
				return result, interrupted, failed("%s", retry.Reason(err))
			}
			if reason == nil || time.Until(end) > 0 {
				reason = err
			}
		}
		if !pause(ctx, end) {
			return result, interrupted, initUnfinished(interrupted, retry.Reason(reason))
		}
	}
}

// initUnfinished returns the failure of an init that has waited in vain.
func initUnfinished(interrupted bool, reason string) *failure {
	f := unavailable(interrupted, "%s", reason)
	f.hint = "It is safe to repeat the command."
	return f
}

// attempt sends init to an address once, in the protocol of the port there.
func (in *initFlags) attempt(ctx context.Context, addr string, timeout time.Duration) (node.InitResult, *quorate.Error) {
	end := time.Now().Add(timeout)
	if in.peer.isAt[addr] {
		return in.askPeerPort(ctx, addr, timeout)
	}
	result, mayBePeerPort, err := in.askRedisPort(ctx, addr, timeout)
	if !mayBePeerPort {
		return result, err
	}
	result, peerErr := in.askPeerPort(ctx, addr, min(time.Until(end), peerProbeTimeout))
	// A peer port that rejects the credentials says more than one that has hung up on the Redis protocol.
	if in.peer.isAt[addr] || isTemporary(err.Code) && (!isTemporary(peerErr.Code) || in.peer.cert != "") {
		return result, peerErr
	}
	return result, err
}

// askRedisPort makes one attempt in the Redis protocol. mayBePeerPort is true if something has accepted the connection, and has not
// answered in that protocol: a peer port hangs up, or shows a certificate that is not for clients.
func (in *initFlags) askRedisPort(ctx context.Context, addr string, timeout time.Duration) (result node.InitResult, mayBePeerPort bool, _ *quorate.Error) {
	words := []string{"INIT"}
	if in.options.Voters != 0 {
		words = append(words, "VOTERS", strconv.Itoa(in.options.Voters))
	}
	one := *in.clientFlags
	one.addrs = []string{addr}
	d := newDialer(&one, func() {})
	timed, cancel := context.WithTimeout(dial.WithConnectTimeout(ctx, min(timeout, initConnectTimeout)), timeout)
	defer cancel()
	answer, err := d.ask(timed, addr, in.identifyRESP, changeQuestion(words...)(timeout))
	if err == nil {
		if err := json.Unmarshal([]byte(answer.Text()), &result); err != nil {
			return result, false, quorate.Errorf(quorate.CodeFailed, "read the result of init: %v", err)
		}
		return result, false, nil
	}
	unknown := mayHaveArrived(err)
	_, isRefusal := errors.AsType[*refusal](err)
	kind := d.kindOf(addr)
	if kind == closedPort {
		return result, false, quorate.Errorf(quorate.CodeUnavailable, "nothing answers at %s: start the nodes with serve --join, and check --addr", addr)
	}
	if f := d.failure(in.program); f != nil && (!isRefusal || f.exit != exitUnavailable) {
		err = f
	}
	return result, !isRefusal && (kind == hungUp || kind == notANode), attemptError(err, unknown)
}
