package transport

import "sync/atomic"

// Stats are the counters of a Transport. All but the first two only rise.
type Stats struct {
	// Connections counts the open connections in either direction, including handshakes. Incoming
	// counts those that were accepted and whose handshake succeeded.
	Connections, Incoming int
	// BytesIn and BytesOut count the bytes of frames, without handshakes.
	BytesIn, BytesOut uint64
	// FramesIn and FramesOut count frames of all forms.
	FramesIn, FramesOut uint64
	// Dials and DialsFailed count attempts to connect, including the handshake.
	Dials, DialsFailed uint64
	// RefusalsSent and RefusalsReceived count refused handshakes of incoming and outgoing
	// connections.
	RefusalsSent, RefusalsReceived uint64
	// HandshakesDropped counts accepted connections that got no reply: silent ones, other
	// protocols, and those over the limit of handshakes.
	HandshakesDropped uint64
	// Refusals has RefusalsSent by reason, and HandshakesDropped as "no handshake".
	Refusals map[string]uint64
}

// counters are the counters of Stats.
type counters struct {
	// congested is when a slow frame last advanced.
	congested moment

	refusals                       [Outdated + 1]atomic.Uint64
	bytesIn, bytesOut              atomic.Uint64
	framesIn, framesOut            atomic.Uint64
	dials, dialsFailed             atomic.Uint64
	refusalsSent, refusalsReceived atomic.Uint64
	handshakesDropped              atomic.Uint64
}

// Stats returns the current counters.
func (t *Transport) Stats() Stats {
	t.mu.Lock()
	conns, served := len(t.conns), t.incoming
	t.mu.Unlock()
	c := &t.counters
	refusals := map[string]uint64{"no handshake": c.handshakesDropped.Load()}
	for reason := WrongVersion; reason <= Outdated; reason++ {
		refusals[reason.String()] = c.refusals[reason].Load()
	}
	return Stats{
		Refusals:          refusals,
		Connections:       conns,
		Incoming:          served,
		BytesIn:           c.bytesIn.Load(),
		BytesOut:          c.bytesOut.Load(),
		FramesIn:          c.framesIn.Load(),
		FramesOut:         c.framesOut.Load(),
		Dials:             c.dials.Load(),
		DialsFailed:       c.dialsFailed.Load(),
		RefusalsSent:      c.refusalsSent.Load(),
		RefusalsReceived:  c.refusalsReceived.Load(),
		HandshakesDropped: c.handshakesDropped.Load(),
	}
}
