package respapi

import (
	"context"
	"encoding/json"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/sys/dial"
)

const (
	// surveyInterval is how long the answers of the other members are used.
	surveyInterval = 500 * time.Millisecond
	// surveyTimeout bounds the wait for Config.Status, which a node answers in time unless its disk hangs.
	surveyTimeout = 500 * time.Millisecond
	// probeTimeout bounds a question to the Redis port of another member.
	probeTimeout = 300 * time.Millisecond
)

// peerState is what this node knows of another member. A higher state is a better place for clients.
type peerState int

const (
	// peerFailing cannot serve, or nothing listens at its address.
	peerFailing peerState = iota
	// peerSilent does not answer this node. It may answer clients.
	peerSilent
	// peerUnprobed is on a network that this process cannot dial.
	peerUnprobed
	// peerAlive answers at its Redis port, and does not tell its health.
	peerAlive
	peerServing
)

// peerStatus is the part of a node.Member that says whether it can serve.
type peerStatus struct {
	RESP           string
	Voter, Reached bool
	NotReady       string `json:"not_ready"`
}

func (m peerStatus) serves() bool { return m.Reached && m.NotReady == "" }

// peers finds out which other members can serve. It asks only when a client wants the nodes of the cluster, and
// while this node cannot serve.
type peers struct {
	server *Server
	dialer dial.Dialer

	mu sync.Mutex // guards latest
	// latest is nil before the first survey.
	latest *survey
}

// survey is one call of Config.Status. members and ended are set before done is closed.
type survey struct {
	done    chan struct{}
	members []peerStatus
	ended   time.Time
}

// status returns the members as Config.Status has them, or nil if that does not tell.
func (p *peers) status(ctx context.Context) []peerStatus {
	current := p.recentSurvey()
	select {
	case <-current.done:
		return current.members
	case <-time.After(surveyTimeout):
	case <-ctx.Done():
	}
	return nil
}

// recentSurvey returns a survey that runs or has just ended.
func (p *peers) recentSurvey() *survey {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.latest != nil && !p.latest.outdated() {
		return p.latest
	}
	next := &survey{done: make(chan struct{})}
	p.latest = next
	p.server.serving.Go(func() {
		defer close(next.done)
		var status struct{ Members []peerStatus }
		ctx, cancel := context.WithTimeout(p.server.base, surveyTimeout*4/5) // a silent member must not hide the others
		defer cancel()
		if raw, err := p.server.statusFor(ctx); err == nil && json.Unmarshal(raw, &status) == nil {
			next.members = status.Members
		}
		next.ended = time.Now()
	})
	return next
}

func (s *survey) outdated() bool {
	select {
	case <-s.done:
		return time.Since(s.ended) >= surveyInterval
	default:
		return false
	}
}

// otherAddrs returns the Redis addresses of the other members.
func (s *Server) otherAddrs() []string {
	return slices.DeleteFunc(slices.Clone(s.member.RESPAddrs()), func(addr string) bool { return addr == s.config.Address })
}

// findPeer returns the member with a Redis address.
func findPeer(members []peerStatus, addr string) (peerStatus, bool) {
	i := slices.IndexFunc(members, func(m peerStatus) bool { return m.RESP == addr })
	if i < 0 {
		return peerStatus{}, false
	}
	return members[i], true
}

// alternatives is where the clients of a node that cannot serve may go.
type alternatives struct {
	// addrs has the members in the best state, or none if no member may serve.
	addrs []string
	// reached is true if one of them has told this node, through its peer port, that it can serve.
	reached bool
	// silent is true if they answer at neither port: they may be down as well as out of reach.
	silent bool
}

// alternatives asks the other members. A node that is cut off reaches none through the peer port, exactly as if they
// were down. So it also tries their Redis ports.
func (p *peers) alternatives(ctx context.Context) (found alternatives) {
	addrs := p.server.otherAddrs()
	if p.server.config.Address == "" || len(addrs) == 0 {
		return found
	}
	members := p.status(ctx)
	states := make([]peerState, len(addrs))
	var probing sync.WaitGroup
	for i, addr := range addrs {
		switch m, _ := findPeer(members, addr); {
		case m.serves():
			states[i], found.reached = peerServing, true
		case !m.Reached:
			probing.Go(func() { states[i] = p.probe(ctx, addr) })
		}
	}
	probing.Wait()
	best := slices.Max(states)
	if best == peerFailing || best != peerServing && !p.majorityMayServe(members, addrs, states) {
		return found
	}
	for i, addr := range addrs {
		if states[i] == best {
			found.addrs = append(found.addrs, addr)
		}
	}
	found.silent = best == peerSilent
	// Clients stay with a node that is known to serve. Of the others each gets its turn, since any of them may be down.
	if best != peerServing {
		turn := int(time.Now().Unix() % int64(len(found.addrs)))
		found.addrs = slices.Concat(found.addrs[turn:], found.addrs[:turn])
	}
	return found
}

// majorityMayServe reports whether the voters of which this node knows nothing bad are a majority.
func (p *peers) majorityMayServe(members []peerStatus, addrs []string, states []peerState) bool {
	voters, failing := 0, 0
	for _, m := range members {
		if !m.Voter {
			continue
		}
		voters++
		i := slices.Index(addrs, m.RESP)
		if m.RESP == p.server.config.Address || m.Reached && !m.serves() || i >= 0 && states[i] == peerFailing {
			failing++
		}
	}
	return voters == 0 || 2*failing < voters
}

// probe sends QUORATE HEALTH to another member. One that requires a login or TLS shows only that it is alive.
func (p *peers) probe(ctx context.Context, addr string) peerState {
	if _, ok := p.server.Addr().(*net.TCPAddr); !ok {
		return peerUnprobed
	}
	deadline := time.Now().Add(probeTimeout)
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	nc, err := p.dialer.Dial(ctx, addr)
	if dial.IsRefused(err) {
		return peerFailing
	} else if err != nil {
		return peerSilent
	}
	defer nc.Close()
	_ = nc.SetDeadline(deadline)                  // if it fails, so does the read
	_, _ = nc.Write([]byte("QUORATE HEALTH\r\n")) // likewise
	var buffer [512]byte
	n, _ := nc.Read(buffer[:])
	switch answer := string(buffer[:n]); {
	case answer == "":
		return peerSilent
	case strings.HasPrefix(answer, "+OK"):
		return peerServing
	case strings.HasPrefix(answer, "-"+prefixAgain):
		return peerFailing
	}
	return peerAlive
}
