package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/process"
	"github.com/quorate/quorate/cli/internal/remote"
	"github.com/quorate/quorate/cli/internal/screen"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/node"
)

const (
	// prestopInterval is the pause between two checks of the command prestop.
	prestopInterval = time.Second
	// outageMin is how long a cluster must be out of service before a stop can do no more harm. It is far longer
	// than an election.
	outageMin = 30 * time.Second
	// allStoppingMin is how long all voters that answer must be marked as stopping before they no longer wait for the others.
	// It is three times the lifetime of a mark, so the mark of a hook that was killed expires first.
	allStoppingMin = 30 * time.Second
)

// nodeGoneError is the error for an address at which no process listens.
type nodeGoneError struct{ error }

// Unwrap returns the error.
func (e nodeGoneError) Unwrap() error { return e.error }

func (p *program) prestopCommand() *cobra.Command {
	nodes := p.NewClientFlags()
	cmd := &cobra.Command{
		Use:   "prestop",
		Short: "Wait until a node can stop safely, as a Kubernetes preStop hook",
		Long: `Wait until the node at --addr can be stopped without leaving two voters down at a time.
The command itself stops nothing. It exits with code 0 as soon as one of these is true:

  - the node is not a voter, or all other voters can serve
  - the node cannot serve, and a majority of the voters can
  - for 30 s nothing has listened at the address, or no member has been able to serve
  - for 30 s every voter that answers has been running this command: all pods were deleted

While it waits, the node has "stopping" in its status, and logs the voters that it waits for.
With a login instead of the secret, that needs +@admin.

Kubernetes stops a pod even if its hook fails, so no error ends the wait. After --timeout
the command exits with code 4, or with the code of the last error.

On the node's own machine, --secret-file is sufficient whatever certificate the node has.`,
		Example:     "  " + p.Name + " prestop --timeout 1h",
		GroupID:     process.GroupClient,
		Args:        settings.NoWords,
		Annotations: map[string]string{settings.HookMark: ""},
		RunE: func(cmd *cobra.Command, _ []string) error {
			reason, err := awaitSpare(cmd.Context(), nodes.Timeout, newOwnNode(nodes))
			if err == nil && nodes.Output.Value == screen.Table {
				_, err = fmt.Fprintln(p.Out, "the node may stop:", reason)
				return failure.OfOutput(err)
			}
			return err
		},
	}
	nodes.AddTo(cmd)
	return cmd
}

// stoppingNode is the node that will stop.
type stoppingNode interface {
	readStatus(ctx context.Context) (node.Status, error)
	// markStopping sets Member.Stopping of the node. It is called only after ReadStatus has succeeded.
	markStopping(ctx context.Context, awaited []string) error
}

// ownNode is the stoppingNode at --addr.
type ownNode struct {
	nodes *remote.Flags
	// checked is true once the flags are valid and their files were read. A pipe can be read only once.
	checked bool
	// accepted has the credentials with which the status was last read.
	accepted *remote.Flags
	// gone is whether the last dial has shown that no process listens at the address.
	gone atomic.Bool
}

func newOwnNode(nodes *remote.Flags) *ownNode {
	o, connect := &ownNode{nodes: nodes}, nodes.Connect
	nodes.Connect = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := connect(ctx, addr)
		o.gone.Store(dial.IsRefused(err) || dial.IsNotFound(err))
		return conn, err
	}
	return o
}

// ReadStatus first tries the secret alone, since the environment of a pod may have a CA or a login that is meant for
// other commands.
func (o *ownNode) readStatus(ctx context.Context) (node.Status, error) {
	if count := len(o.nodes.Addrs); count > 1 {
		return node.Status{}, failure.Usage("--addr has %d addresses: give only the address of the node that will stop", count)
	}
	if !o.checked {
		if err := o.nodes.Check(); err != nil {
			return node.Status{}, err
		}
		o.checked = true
	}
	if secret := o.nodes.Secret; secret != nil {
		local := *o.nodes
		local.Credentials = remote.Credentials{Secret: secret, TLS: secret.ClientTLS(), RedisTLS: inner.Of(secret).LocalClientTLS()}
		status, err := o.ask(ctx, &local)
		if err == nil || o.nodes.CA == "" && o.nodes.Password == nil {
			return status, err
		}
	}
	return o.ask(ctx, o.nodes)
}

func (o *ownNode) ask(ctx context.Context, nodes *remote.Flags) (node.Status, error) {
	_, status, err := nodes.ReadStatus(ctx, remote.PollTimeout)
	if err == nil {
		o.accepted = nodes
	} else if o.gone.Load() {
		return status, nodeGoneError{err}
	}
	return status, err
}

func (o *ownNode) markStopping(ctx context.Context, awaited []string) error {
	words := [][]byte{[]byte("STOPPING")}
	for _, name := range awaited {
		words = append(words, []byte(name))
	}
	_, err := o.accepted.Ask(ctx, remote.PollTimeout, func(time.Duration) []byte { return resp.AppendCall(nil, "QUORATE", words...) })
	return err
}

// awaitSpare waits until a node may stop, and returns the reason.
func awaitSpare(ctx context.Context, timeout time.Duration, own stoppingNode) (reason string, err error) {
	end, served := time.Now().Add(timeout), time.Now()
	var teardown teardownWatch
	for {
		status, err := own.readStatus(ctx)
		if _, gone := errors.AsType[nodeGoneError](err); err != nil && !gone {
			served = time.Now() // a node that cannot be asked may still vote
		}
		if err == nil {
			awaited := awaitedVoters(status)
			switch {
			case len(awaited) == 0:
				return "the cluster does not depend on it", nil
			case teardown.observe(status):
				return fmt.Sprintf("for %v every voter that answers has been waiting to stop", allStoppingMin), nil
			case slices.ContainsFunc(status.Members, monitor.Serves):
				served = time.Now()
			}
			err = announceWait(ctx, own, awaited)
		}
		if time.Since(served) >= outageMin {
			return fmt.Sprintf("for %v nothing has listened at its address, or no member has served", outageMin), nil
		}
		if time.Until(end) <= 0 {
			return "", err
		}
		if !backoff.Sleep(ctx, min(prestopInterval, time.Until(end))) {
			return "", failure.New("interrupted")
		}
	}
}

// awaitedVoters returns the voters that must serve before the cluster can spare the node whose status this is.
func awaitedVoters(status node.Status) (awaited []node.Member) {
	var self node.Member
	voters, serving := 0, 0
	for _, m := range status.Members {
		if !m.Voter {
			continue
		}
		voters++
		switch {
		case m.ID == status.ID:
			self = m
		case monitor.Serves(m):
			serving++
		default:
			awaited = append(awaited, m)
		}
	}
	if !self.Voter || !monitor.Serves(self) && serving > voters/2 {
		return nil
	}
	return awaited
}

// announceWait renews the node's mark, and returns the error with which the command ends if its time is up.
func announceWait(ctx context.Context, own stoppingNode, awaited []node.Member) error {
	var names, reasons []string
	for _, m := range awaited {
		names = append(names, m.Name)
		if m.Reached {
			reasons = append(reasons, cannotServe(m))
		} else {
			reasons = append(reasons, screen.Escape(m.Name)+" does not answer")
		}
	}
	needed := "the cluster still needs this node, because " + strings.Join(reasons, " and ")
	// A node without the mark only makes the hooks wait longer, so the wait continues.
	if err := own.markStopping(ctx, names); err != nil {
		return failure.Unavailable(false, "%s; the node could not be marked as stopping: %v", needed, err)
	}
	return failure.Unavailable(false, "%s", needed)
}

// teardownWatch finds out whether all pods were deleted. The awaited voters will then not return.
//
// An update or a drain never looks like that. An update deletes the next pod only when the last one is ready again. The
// disruption budget refuses an eviction while a pod is down or terminating. So each has one hook running at a time, and one
// voter is no majority of the two or more that a wait implies. Only a second deletion can add a hook: by hand, or by a further
// update, which begins again at the highest pod. If that leaves no running voter undeleted, no hook can tell it from a teardown.
type teardownWatch struct {
	// since is when a status first showed a majority that is stopping, after the last one that showed a voter that stays.
	// It is zero if there was no such status.
	since time.Time
}

// observe takes the newest status, and reports whether all voters that answer have been stopping for allStoppingMin.
func (w *teardownWatch) observe(status node.Status) bool {
	voters, stopping := 0, 0
	for _, m := range status.Members {
		if !m.Voter {
			continue // observers may belong to an application that stays, and a learner has no mark because it never waits
		}
		voters++
		if m.Stopping {
			stopping++
		} else if m.Reached {
			// This voter stays, as far as anyone knows: it has no hook, or its hook was killed and the mark has expired.
			// It needs this node for a majority.
			w.since = time.Time{}
			return false
		}
	}
	// Silence is no evidence, since a voter that stays may only be slow to answer. So only a majority starts the time. Silence
	// does not restart the time either, because the voters whose hooks end first fall silent. If a minority alone is left,
	// no member can serve, and outageMin ends the wait.
	if w.since.IsZero() && stopping > voters/2 {
		w.since = time.Now()
	}
	return !w.since.IsZero() && time.Since(w.since) >= allStoppingMin
}
