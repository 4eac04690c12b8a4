package cli

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/acl"
	numbering "github.com/quorate/quorate/internal/base/session"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/sys/dial"
)

// clientFlags is the flags of commands that call a node.
type clientFlags struct {
	program string // for advice on how to start a node
	service *quorate.Service
	network *dial.Dialer
	connect connectFunc // through network
	addrs   []string
	timeout time.Duration
	id      string
	idName  string // of the flag, without dashes
	stale   positiveDuration
	waitFor positiveDuration
	output  choice
	// database is that of package kv.
	database int
	// httpAddrs replaces the HTTP addresses that the members advertise.
	httpAddrs []string
	// cluster is shared by the copies of the flags.
	cluster *knownCluster
	credentials
}

func (p *program) newClientFlags() *clientFlags {
	return &clientFlags{program: p.name, service: p.service, network: p.network, connect: p.network.Dial, cluster: new(knownCluster), idName: "id"}
}

// addTo adds the flags that all these commands have.
func (r *clientFlags) addTo(cmd *cobra.Command) {
	r.output = choice{outputTable, []string{outputTable, outputJSON, outputRaw}}
	flags := cmd.Flags()
	flags.StringSliceVar(&r.addrs, "addr", []string{defaultRESP}, "Redis addresses of nodes, tried in order")
	flags.DurationVar(&r.timeout, "timeout", 5*time.Second, "total time limit across all addresses")
	flags.VarP(&r.output, "output", "o", "output format; raw prints only the bytes of the value")
	r.credentials.addTo(cmd)
}

// idFlag adds the flag of commands that write.
func (r *clientFlags) idFlag(cmd *cobra.Command) {
	cmd.Flags().StringVar(&r.id, "id", "", "call id: calls with the same id within an hour take effect once (default: random)")
}

// staleFlag adds the flag of commands that only read.
func (r *clientFlags) staleFlag(cmd *cobra.Command) {
	cmd.Flags().Var(&r.stale, "stale", "maximum age of a stale read, which a node can serve without contacting the others")
}

// waitFlag adds the flag of operations, after their arguments: one of those keeps the name wait.
func (r *clientFlags) waitFlag(cmd *cobra.Command) {
	addYieldingFlag(cmd, &r.waitFor, "wait", "", "wait up to this long while the operation is blocked")
}

// databaseFlag adds the flag that selects a database, if the service has several.
func (r *clientFlags) databaseFlag(cmd *cobra.Command, usage string) {
	if multidb.DatabasesOf(r.service) > 1 {
		addYieldingFlag(cmd, (*databaseNumber)(&r.database), "db", "", usage)
	}
}

// addYieldingFlag adds a flag under its reserved name, and under its own name unless that is taken. It returns the name that the
// help shows. If bare is not empty, it is the value of the flag without one.
func addYieldingFlag(cmd *cobra.Command, value pflag.Value, own, bare, usage string) (shown string) {
	flags := cmd.Flags()
	for _, name := range []string{own, reservedPrefix + own} {
		if flags.Lookup(name) != nil {
			continue
		}
		f := flags.VarPF(value, name, "", usage)
		f.Hidden, f.NoOptDefVal = shown != "", bare
		f.Annotations = map[string][]string{argumentMark: nil}
		shown = cmp.Or(shown, name)
	}
	return shown
}

// databaseNumber is a flag that names a database of package kv.
type databaseNumber int

// String implements pflag.Value.
func (d *databaseNumber) String() string { return strconv.Itoa(int(*d)) }

// Set implements pflag.Value.
func (d *databaseNumber) Set(text string) error {
	n, err := strconv.Atoi(text)
	if err != nil || n < 0 || n >= acl.Databases {
		return fmt.Errorf("must be a number from 0 to %d", acl.Databases-1)
	}
	*d = databaseNumber(n)
	return nil
}

// Type implements pflag.Value.
func (d *databaseNumber) Type() string { return "number" }

// check returns an error for invalid flags, and reads the files that they name.
func (r *clientFlags) check() (err error) {
	if len(r.addrs) == 0 {
		return usage("--addr is empty")
	}
	for i, text := range r.addrs {
		if r.addrs[i], err = nodeAddress(text); err != nil {
			return usage("%v", err)
		}
	}
	if r.timeout <= 0 {
		return usage("--timeout is %v: must be positive", r.timeout)
	}
	if wait := time.Duration(r.waitFor); wait > quorate.WaitMax {
		return usage("--wait is %v: must be at most %v", wait, quorate.WaitMax)
	}
	if err := checkID(r.id); err != nil {
		return err
	}
	if err := r.credentials.read(); err != nil {
		return err
	}
	if err := r.checkHTTPAddrs(); err != nil {
		return err
	}
	return nil
}

// checkID returns an error for an id that an HTTP header or a terminal would change.
func checkID(id string) error {
	if len(id) > quorate.CallIDBytesMax {
		return usage("a call id of %d bytes is over the limit of %d", len(id), quorate.CallIDBytesMax)
	}
	for _, c := range []byte(id) {
		if c <= ' ' || c > '~' {
			return usage("the call id %q has characters other than printable ASCII without spaces", id)
		}
	}
	return nil
}

// session is the connection of one command to the nodes.
type session struct {
	flags  *clientFlags
	client *client.Client
	dialer *dialer
	// ctx is canceled with the command, or if no address is a node.
	ctx    context.Context
	cancel context.CancelFunc
	// interrupt is canceled when the user interrupts the command.
	interrupt context.Context
}

// open returns a session. It connects at the first call.
func (r *clientFlags) open(ctx context.Context) (*session, error) {
	if err := r.check(); err != nil {
		return nil, err
	}
	l := &session{flags: r, interrupt: ctx}
	l.ctx, l.cancel = context.WithCancel(ctx)
	l.dialer = newDialer(r, l.cancel)
	config := client.Config{Addrs: r.addrs, Login: r.login, Timeout: r.timeout, Dial: r.keepCluster(l.dialer.dial), Log: slog.New(slog.DiscardHandler)}
	dial.SetForClient(&config, r.network)
	var err error
	l.client, err = client.Open(r.service, config)
	if err != nil {
		l.cancel()
		return nil, usage("--addr: %v", err)
	}
	return l, nil
}

func (l *session) close() {
	l.cancel()
	_ = l.client.Close() // always nil
}

// run tries a call at one node after another until the timeout. All attempts of a write have the
// same id, so that it takes effect once.
func (l *session) run(call quorate.Call, writes bool) (quorate.Reply, error) {
	if writes {
		call.ID = quorate.CallID(l.flags.id)
		if call.ID == "" {
			// An id in a session of its own (130 random bits) does not count among those that callers
			// choose, of which another client may have used up all.
			call.ID = quorate.CallID(numbering.ID(rand.Text(), 1))
			bridge.Raw(&call).AckedBelow = 1
		}
	} else {
		call.StaleMax = time.Duration(l.flags.stale)
	}
	wait := time.Duration(l.flags.waitFor)
	quorate.Wait(wait)(&call)
	bridge.Raw(&call).Database = l.flags.database
	bridge.Raw(&call).Shows = true
	ctx, cancel := context.WithTimeout(l.ctx, wait+l.flags.timeout)
	defer cancel()
	reply := l.client.Execute(ctx, []quorate.Call{call})[0]
	if reply.Err == nil {
		reply.Value, reply.Err = callreply.Shown(reply.Value)
	}
	if reply.Err == nil {
		return reply, nil
	}
	f := l.outcome(writes, reply.Err)
	if f.mayHaveBeenApplied() {
		same := strings.Replace(sameID(string(call.ID)), "--id", "--"+l.flags.idName, 1)
		f.Message += fmt.Sprintf("; it may have been applied: repeat the command with %s, under which it takes effect once", same)
		f.ID = string(call.ID)
	}
	return reply, f
}

// outcome returns the failure of a call, with what is certain about its effect. If that is unknown, the caller
// adds how to retry.
func (l *session) outcome(writes bool, err error) *failure {
	e, ok := errors.AsType[*quorate.Error](err)
	if !ok {
		e = &quorate.Error{Code: quorate.CodeInternal, OutcomeUnknown: true, Message: err.Error()}
	}
	interrupted := l.interrupt.Err() != nil
	switch {
	case writes && e.OutcomeUnknown:
		if interrupted {
			e = &quorate.Error{Code: e.Code, Message: "interrupted"}
		}
		f := unavailable(true, "%s", retry.Reason(e))
		f.Code = e.Code
		return f
	case !isTemporary(e.Code):
	case interrupted:
		return failed("interrupted")
	default:
		if f := l.unserved(); f != nil {
			return f
		}
	}
	return callFailure(e, writes)
}

// unserved returns why no node has served a call, if the cause is the addresses or a missing cluster.
func (l *session) unserved() *failure {
	if l.dialer.hasAnswer() {
		if f := l.flags.askUnfounded(l.interrupt); f != nil {
			return f
		}
	}
	return l.dialer.failure(l.flags.program)
}

// isTemporary reports whether another node, or the same one later, may serve the call.
func isTemporary(code quorate.Code) bool {
	return code == quorate.CodeUnavailable || code == quorate.CodeOverloaded || code == quorate.CodeTooStale
}

// mayHaveBeenApplied reports whether f is the failure of a write of unknown outcome.
func (f *failure) mayHaveBeenApplied() bool { return f.Outcome == retry.Outcome(true) }
