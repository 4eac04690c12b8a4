package raftgroup

import (
	"context"
	"crypto/rand"
	"errors"
	"io"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/raftgroup/wire"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage/stall"
)

// A leader whose link is saturated is worth replacing only if the link is the exception. So the leader measures what it
// sends, and asks a candidate to send fasterFactor times as much to the other voters, which discard it.
//
//	bandwidth  u8 1 | bytes u64       fails unless they arrive within an election timeout

const (
	// A link is saturated if three quarters of at least saturationChecks have found it busy, during which at least
	// saturationCommits have found a new commit. A single large entry is no reason for a handover.
	saturationChecks  = 10 * stall.ChecksPerTimeout
	saturationCommits = 3
	// busyTime is for how long after the progress of a slow frame the link counts as busy: two reports of the transport.
	busyTime = 100 * time.Millisecond
	// bandwidthBytesMax bounds a probe. So a leader that sends 16 MB in an election timeout is fast enough.
	bandwidthBytesMax = 64_000_000
)

// saturation measures the link of a leader while the link limits its commits.
type saturation struct {
	// rate is the bytes that were sent per election timeout; 0 unless the link is saturated.
	rate atomic.Uint64

	// Only the monitor's goroutine uses these. They describe the measurement in progress, which began with sent bytes.
	checks, idleChecks, commits int
	began                       time.Time
	sent, committed             uint64
}

// restart publishes a rate, and ends the measurement in progress.
func (s *saturation) restart(rate uint64) {
	s.rate.Store(rate)
	s.checks = 0
	s.idleChecks = 0
	s.commits = 0
}

// check is called at each check of a leader's monitor.
func (s *saturation) check(g *Group, i *instance) {
	port := g.config.RPC.transport
	busy := g.waitsForLink(i)
	if s.checks == 0 {
		if !busy && s.rate.Load() == 0 {
			return
		}
		s.began = time.Now()
		s.sent = port.Stats().BytesOut
		s.committed = g.Committed()
	}
	s.checks++
	if !busy {
		s.idleChecks++
	}
	if committed := g.Committed(); committed != s.committed {
		s.committed = committed
		s.commits++
	}
	switch {
	case s.idleChecks > max(s.checks, saturationChecks)/4:
		s.restart(0)
	case s.checks >= saturationChecks && s.commits >= saturationCommits:
		timeouts := float64(time.Since(s.began)) / float64(g.config.ElectionTimeout)
		s.restart(uint64(float64(port.Stats().BytesOut-s.sent) / timeouts))
	}
}

// waitsForLink reports whether the link is busy, and every majority has a voter that is silent or receives slowly.
func (g *Group) waitsForLink(i *instance) bool {
	if time.Since(g.config.RPC.transport.LastCongestion()) > busyTime {
		return false
	}
	voters := g.OtherVoters()
	slow := 0
	for _, f := range i.transport.followers.of(voters) {
		silent := time.Since(f.heartbeat) > g.config.ElectionTimeout
		if silent || time.Since(g.config.lastProgress(raft.ServerID(f.ID))) < g.config.ElectionTimeout {
			slow++
		}
	}
	return slow > len(voters)/2
}

// probeBandwidth keeps the first candidate whose link is much faster. The candidates take turns, since they share links.
func (h *handover) probeBandwidth(ctx context.Context) {
	g := h.group
	bytes := fasterFactor * g.monitor.saturation.rate.Load()
	candidates := h.To
	h.To = nil
	if bytes == 0 || bytes > bandwidthBytesMax {
		return
	}
	for _, id := range candidates {
		call, cancel := context.WithTimeout(ctx, probeTimeouts*g.config.ElectionTimeout)
		_, err := h.instance.transport.call(call, raft.ServerID(id), transport.Control, transport.MethodBandwidth, wire.Encode(8).U64(bytes).Body)
		cancel()
		if err == nil {
			h.To = []transport.NodeID{id}
			return
		}
	}
}

func (r *RPC) handleBandwidth(t *raftTransport, in *incoming) error {
	d := wire.Decode(in.body)
	bytes := int64(min(d.U64(), bandwidthBytesMax))
	if err := errors.Join(d.End(), t.checkOtherLeader(in.header)); err != nil {
		return err
	}
	if !t.start(func() { in.reply(nil, r.group.Load().sendToMajority(t.ctx, transport.NodeID(in.header.ID), bytes)) }) {
		return errNotRunning
	}
	return nil
}

// sendToMajority returns nil if a majority without the leader receives some bytes in total within an election timeout.
func (g *Group) sendToMajority(ctx context.Context, leader transport.NodeID, bytes int64) error {
	ctx, cancel := context.WithTimeout(ctx, g.config.ElectionTimeout)
	defer cancel()
	others := g.OtherVoters()
	needed := max(int64(len(others)+1)/2, 1)
	var sending sync.WaitGroup
	var received atomic.Int64
	for _, m := range slices.DeleteFunc(others, func(m transport.Member) bool { return m.ID == leader }) {
		sending.Go(func() {
			// Random bytes, because a tunnel may compress.
			if _, err := g.config.RPC.transport.Stream(ctx, m, transport.MethodDiscard, nil, io.LimitReader(rand.Reader, bytes/needed)); err == nil {
				received.Add(1)
			}
		})
	}
	sending.Wait()
	if received.Load() < needed {
		return errNoMajority
	}
	return nil
}

func handleDiscard(_ context.Context, _ transport.Member, _ []byte, body io.Reader) ([]byte, error) {
	_, err := io.Copy(io.Discard, io.LimitReader(body, bandwidthBytesMax))
	return nil, err
}
