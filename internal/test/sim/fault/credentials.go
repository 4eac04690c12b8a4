package fault

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"slices"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/test/sim/feature"
	"github.com/quorate/quorate/internal/test/sim/plan"
	"github.com/quorate/quorate/internal/test/sim/world"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/server"
)

// misconfigured holds the machine whose node starts with credentials that the others lack.
type misconfigured struct{ atomic.Pointer[world.Machine] }

// ownCredentials is a pki.Peers that no other node shares.
type ownCredentials struct{ certificate *tls.Certificate }

func newOwnCredentials() ownCredentials {
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	der, err := x509.CreateCertificate(rand.Reader, new(x509.Certificate), new(x509.Certificate), key.Public(), key)
	if err != nil {
		panic(err) // a mistake of the simulator
	}
	return ownCredentials{&tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key}}
}

func (c ownCredentials) PeerCertificate(string) (*tls.Certificate, error) { return c.certificate, nil }

func (ownCredentials) VerifyPeer([]*x509.Certificate) (string, error) {
	return "", errors.New("a foreign certificate")
}

// lossVerdict is what a node says about a member that runs, and whose links have no fault other than the credentials.
type lossVerdict struct {
	Node, Member int
	// Advised means that the status proposes a recovery, and Planned that a recovery would leave the member out.
	Advised, Planned bool
}

var notLostCheck = feature.NewCheck(feature.Check[lossVerdict]{
	Name: "not-lost", Promise: 1, Rule: "a member that answers is never called lost, and no recovery is proposed for it",
	Holds: func(e lossVerdict) bool { return !e.Advised && !e.Planned }, Broken: lossVerdict{Planned: true},
})

// A node restarts with TLS, which the others lack, and later with its usual settings. Only handshakes use TLS, so
// virtual time does not stop.
var _ = feature.Register(feature.Feature{
	Name: "wrong-credentials", Class: feature.ClassFault, NodesMin: 2,
	Configure: func(l *world.Process, config *server.Config) {
		if world.StateOf[misconfigured](l.Machine.World).Load() == l.Machine {
			config.Node.PeerTLS = newOwnCredentials()
		}
	},
	Inject: func(a *feature.Actor, f plan.Fault, target *world.Machine) {
		wrong := world.StateOf[misconfigured](a.World)
		if !wrong.CompareAndSwap(nil, target) {
			return
		}
		a.Activate()
		ways := append(a.LinksFrom(target.Index), a.LinksTo(target.Index)...)
		a.Impair(ways, 1)
		defer a.Impair(ways, -1)
		target.RestartWith(func() { a.LogEvent("n%d gets wrong credentials", target.Index) })
		watchVerdicts(a, target, a.Now()+f.For)
		target.RestartWith(func() { wrong.Store(nil) })
	},
})

// watchVerdicts asks the target and another node about each other, whenever the faults have not changed for a time.
func watchVerdicts(a *feature.Actor, target *world.Machine, until time.Duration) {
	const settleTime = 6 * time.Second
	for a.Now() < until && a.Wait(time.Second) {
		other := a.Machines[a.Random.IntN(len(a.Machines))]
		isSettled := func() bool {
			o := a.Observed()
			return a.Now()-o.Changed > settleTime && o.Busy == 0 && o.Condition == a.Condition() && o.Slowest == 0 && o.Stalled == 0 &&
				o.Voters.Has(target.Index) && o.Voters.Has(other.Index) && a.LinkFaults(target.Index, other.Index) == 2
		}
		for _, pair := range [][2]*world.Machine{{target, other}, {other, target}} {
			asked, member := pair[0].Running(), pair[1].Running()
			if asked == nil || member == nil || !isSettled() {
				break
			}
			if verdict := verdictOf(a, asked, member); isSettled() {
				notLostCheck.On(a.World, verdict)
			}
		}
	}
}

func verdictOf(a *feature.Actor, asked, member *world.Process) lossVerdict {
	status := asked.Status()
	knows := slices.ContainsFunc(status.Members, func(m node.Member) bool {
		return m.ID == member.ID && m.Peer == member.Status().Peer
	})
	found, err := asked.Node.PlanRecovery(a.Quit)
	return lossVerdict{
		Node: asked.Machine.Index, Member: member.Machine.Index, Advised: knows && status.IfLostForGood != "",
		Planned: knows && err == nil && slices.ContainsFunc(found.Members, func(s node.Survivor) bool { return s.ID == member.ID && s.Lost }),
	}
}
