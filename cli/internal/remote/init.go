package remote

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/cli/internal/settings"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
)

// An application that embeds a node may have no port for clients. So init also speaks the protocol of the peer port, where the
// credentials of a node stand for the rights of an administrator.

// peerProbeTimeout bounds the first attempt at an address that may not be a peer port.
const peerProbeTimeout = 2 * time.Second

// peerPort is what init needs to reach a peer port.
type peerPort struct {
	cert, key, ca string // the flags
	// tls is the result of read; nil without credentials.
	tls pki.Peers
	// isAt has the addresses at which a peer port has answered.
	isAt map[string]bool
}

func (p *peerPort) AddTo(cmd *cobra.Command) {
	flags := cmd.Flags()
	settings.PathVar(flags, &p.cert, "peer-cert", "certificate of a node, from your own PKI, if --addr is a peer port")
	settings.PathVar(flags, &p.key, "peer-key", "private key file for --peer-cert")
	settings.PathVar(flags, &p.ca, "peer-ca", "CA that signs the certificates of cluster members")
}

// Read reads the files that the flags name. As in serve, they take precedence over a secret, which may be nil.
func (p *peerPort) Read(secret *pki.Secret) error {
	p.isAt = make(map[string]bool)
	switch {
	case (p.cert == "") != (p.key == "") || (p.cert == "") != (p.ca == ""):
		return failure.Usage("--peer-cert, --peer-key and --peer-ca must be set together")
	case p.cert != "":
		files, err := pki.OpenFiles(p.cert, p.key, p.ca, slog.New(slog.DiscardHandler))
		if err != nil {
			return failure.New("--peer-cert: %v", err)
		}
		p.tls = files
	case secret != nil:
		p.tls = secret
	}
	return nil
}

// askPeerPort makes one attempt in the protocol of the peer port.
func (in *Init) askPeerPort(ctx context.Context, addr string, timeout time.Duration) (node.InitResult, *quorate.Error) {
	ctx, cancel := context.WithTimeout(ctx, timeout-timeout/20) // so that the node's reason arrives before the command's time is over
	defer cancel()
	result, err := node.InitAt(ctx, node.Config{PeerTLS: in.Peer.tls, Dial: in.Connect}, addr, in.Options)
	if !errors.Is(err, transport.ErrUnsent) {
		in.Peer.isAt[addr] = true
	}
	if err == nil {
		return result, nil
	}
	if e, ok := errors.AsType[*quorate.Error](err); ok {
		return result, e
	}
	return result, quorate.Errorf(quorate.CodeFailed, "%v", err)
}

// initConnectTimeout bounds one attempt to connect. A machine that is still booting may drop the packets of an early attempt.
const initConnectTimeout = 5 * time.Second

// Init is the flags of init.
type Init struct {
	*Flags
	Options node.InitOptions
	Peer    peerPort
}

// Run repeats init until a node has executed it, a node refuses it permanently, or the time is over. interrupted is true if
// the outcome of an earlier attempt is unknown.
func (in *Init) Run(ctx context.Context) (result node.InitResult, interrupted bool, _ *failure.Error) {
	end := time.Now().Add(in.Timeout)
	var reason *quorate.Error // of the newest attempt that says more than that the time is over
	var earlier node.InitResult
	for {
		for i, addr := range in.Addrs {
			share := time.Until(end) / time.Duration(len(in.Addrs)-i)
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
			if !failure.IsTemporary(err.Code) {
				return result, interrupted, failure.New("%s", retry.Reason(err))
			}
			if reason == nil || time.Until(end) > 0 {
				reason = err
			}
		}
		if !Pause(ctx, end) {
			return result, interrupted, initUnfinished(interrupted, retry.Reason(reason))
		}
	}
}

// initUnfinished returns the failure of an init that has waited in vain.
func initUnfinished(interrupted bool, reason string) *failure.Error {
	f := failure.Unavailable(interrupted, "%s", reason)
	f.Hint = "It is safe to repeat the command."
	return f
}

// attempt sends init to an address once, in the protocol of the port there.
func (in *Init) attempt(ctx context.Context, addr string, timeout time.Duration) (node.InitResult, *quorate.Error) {
	end := time.Now().Add(timeout)
	if in.Peer.isAt[addr] {
		return in.askPeerPort(ctx, addr, timeout)
	}
	result, mayBePeerPort, err := in.askRedisPort(ctx, addr, timeout)
	if !mayBePeerPort {
		return result, err
	}
	result, peerErr := in.askPeerPort(ctx, addr, min(time.Until(end), peerProbeTimeout))
	// A peer port that rejects the credentials says more than one that has hung up on the Redis protocol.
	if in.Peer.isAt[addr] || failure.IsTemporary(err.Code) && (!failure.IsTemporary(peerErr.Code) || in.Peer.cert != "") {
		return result, peerErr
	}
	return result, err
}

// askRedisPort makes one attempt in the Redis protocol. mayBePeerPort is true if something has accepted the connection, and has not
// answered in that protocol: a peer port hangs up, or shows a certificate that is not for clients.
func (in *Init) askRedisPort(ctx context.Context, addr string, timeout time.Duration) (result node.InitResult, mayBePeerPort bool, _ *quorate.Error) {
	words := []string{"INIT"}
	if in.Options.Voters != 0 {
		words = append(words, "VOTERS", strconv.Itoa(in.Options.Voters))
	}
	one := *in.Flags
	one.Addrs = []string{addr}
	d := NewDialer(&one, func() {})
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
	_, isRefusal := errors.AsType[*Refusal](err)
	kind := d.kindOf(addr)
	if kind == closedPort {
		return result, false, quorate.Errorf(quorate.CodeUnavailable, "nothing answers at %s: start the nodes with serve --join, and check --addr", addr)
	}
	if f := d.Failure(in.program); f != nil && (!isRefusal || f.Exit != failure.ExitUnavailable) {
		err = f
	}
	return result, !isRefusal && (kind == hungUp || kind == notANode), AttemptError(err, unknown)
}
