package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate/internal/base/backoff"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/node"
)

const (
	// prestopInterval is the pause between two checks of the command prestop.
	prestopInterval = time.Second
	// outageMin is how long a cluster must be out of service before a stop can do no more harm. It is far longer
	// than an election.
	outageMin = 30 * time.Second
	// hookMark is the annotation of the command prestop.
	hookMark = "hook"
)

// nodeGoneError is the error for an address at which no process listens.
type nodeGoneError struct{ error }

// Unwrap returns the error.
func (e nodeGoneError) Unwrap() error { return e.error }

func (p *program) prestopCommand() *cobra.Command {
	nodes := p.newClientFlags()
	cmd := &cobra.Command{
		Use:   "prestop",
		Short: "Wait until a node can stop safely, as a Kubernetes preStop hook",
		Long: `Wait until the node at --addr can be stopped without leaving two voters down at a time.
The command itself stops nothing. It exits with code 0 as soon as one of these is true:

  - the node is not a voter, or all other voters can serve
  - the node cannot serve, and a majority of the voters can
  - for 30 s nothing has listened at the address, or no member has been able to serve
  - no member's host name resolves any more, apart from those of observers: the cluster
    is being uninstalled

Kubernetes stops a pod even if its hook fails, so no error ends the wait. After --timeout
the command exits with code 4, or with the code of the last error.

On the node's own machine, --secret-file is sufficient whatever certificate the node has.`,
		Example:     "  " + p.name + " prestop --timeout 1h",
		GroupID:     groupClient,
		Args:        noWords,
		Annotations: map[string]string{hookMark: ""},
		RunE: func(cmd *cobra.Command, _ []string) error {
			reason, err := awaitSpare(cmd.Context(), nodes.timeout, newOwnNode(nodes).readStatus, net.DefaultResolver.LookupHost)
			if err == nil && nodes.output.value == outputTable {
				_, err = fmt.Fprintln(p.out, "the node may stop:", reason)
				return printed(err)
			}
			return err
		},
	}
	nodes.addTo(cmd)
	return cmd
}

// delayHookFailure returns the error of an invalid environment variable: after --timeout if the command is prestop,
// and otherwise immediately.
func delayHookFailure(cmd *cobra.Command, err error) error {
	if _, isHook := cmd.Annotations[hookMark]; isHook {
		timeout, _ := cmd.Flags().GetDuration("timeout") // the flag exists
		backoff.Sleep(cmd.Context(), timeout)
	}
	return err
}

// ownNode reads the status of the node that will stop.
type ownNode struct {
	nodes *clientFlags
	// checked is true once the flags are valid and their files were read. A pipe can be read only once.
	checked bool
	// gone is whether the last dial has shown that no process listens at the address.
	gone atomic.Bool
}

func newOwnNode(nodes *clientFlags) *ownNode {
	o, connect := &ownNode{nodes: nodes}, nodes.connect
	nodes.connect = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := connect(ctx, addr)
		o.gone.Store(dial.IsRefused(err) || dial.IsNotFound(err))
		return conn, err
	}
	return o
}

// readStatus first tries the secret alone, since the environment of a pod may have a CA or a login that is meant for
// other commands.
func (o *ownNode) readStatus(ctx context.Context) (node.Status, error) {
	if count := len(o.nodes.addrs); count > 1 {
		return node.Status{}, usage("--addr has %d addresses: give only the address of the node that will stop", count)
	}
	if !o.checked {
		if err := o.nodes.check(); err != nil {
			return node.Status{}, err
		}
		o.checked = true
	}
	if secret := o.nodes.secret; secret != nil {
		local := *o.nodes
		local.credentials = credentials{secret: secret, tls: secret.LocalClientTLS()}
		status, err := o.ask(ctx, &local)
		if err == nil || o.nodes.ca == "" && o.nodes.password == nil {
			return status, err
		}
	}
	return o.ask(ctx, o.nodes)
}

func (o *ownNode) ask(ctx context.Context, nodes *clientFlags) (node.Status, error) {
	_, status, err := nodes.readStatus(ctx, pollTimeout)
	if err != nil && o.gone.Load() {
		return status, nodeGoneError{err}
	}
	return status, err
}

// lookupFunc returns the addresses of a host name.
type lookupFunc func(ctx context.Context, host string) ([]string, error)

// awaitSpare waits until the node that answers readStatus may stop, and returns the reason.
func awaitSpare(ctx context.Context, timeout time.Duration, readStatus func(context.Context) (node.Status, error), lookup lookupFunc) (reason string, err error) {
	end, served := time.Now().Add(timeout), time.Now()
	for {
		status, err := readStatus(ctx)
		if _, gone := errors.AsType[nodeGoneError](err); err != nil && !gone {
			served = time.Now() // a node that cannot be asked may still vote
		}
		if err == nil {
			needed := whyNeeded(status)
			switch {
			case needed == "":
				return "the cluster does not depend on it", nil
			case hostsAreGone(ctx, status.Members, lookup):
				return "the host names of the members no longer resolve", nil
			case slices.ContainsFunc(status.Members, monitor.Serves):
				served = time.Now()
			}
			err = unavailable(false, "the cluster still needs this node, because %s", needed)
		}
		if time.Since(served) >= outageMin {
			return fmt.Sprintf("for %v nothing has listened at its address, or no member has served", outageMin), nil
		}
		if time.Until(end) <= 0 {
			return "", err
		}
		if !backoff.Sleep(ctx, min(prestopInterval, time.Until(end))) {
			return "", failed("interrupted")
		}
	}
}

// whyNeeded returns why the cluster cannot spare the node whose status this is; "" if it can.
func whyNeeded(status node.Status) (reason string) {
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
		case !m.Reached:
			reason = m.Name + " does not answer"
		case m.NotReady != "":
			reason = cannotServe(m)
		default:
			serving++
		}
	}
	if !self.Voter || !monitor.Serves(self) && serving > voters/2 {
		return ""
	}
	return reason
}

// hostsAreGone reports whether DNS denies the host name of each member. Kubernetes deletes those names with the
// Service, and a missing member will not return after that. Observers do not count: they may belong to an application that stays.
func hostsAreGone(ctx context.Context, members []node.Member, lookup lookupFunc) bool {
	ctx, cancel := context.WithTimeout(ctx, pollTimeout)
	defer cancel()
	for _, m := range slices.DeleteFunc(slices.Clone(members), monitor.IsObserver) {
		host, _, err := net.SplitHostPort(m.Peer)
		if err == nil {
			_, err = lookup(ctx, host)
		}
		if denied, ok := errors.AsType[*net.DNSError](err); !ok || !denied.IsNotFound {
			return false
		}
	}
	return true
}
