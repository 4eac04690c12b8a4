package world

import (
	"encoding/binary"
	"hash/crc32"
	"net"
	"slices"
)

// EntryDamage flips a bit in the entries that are sent over some links, as bad memory does: the checksum of
// each frame is right, and that of the entry is not. So the receiver refuses the entry, however often it
// is sent.
type EntryDamage struct {
	Ways []Link
	// Term is that of the appends that are damaged; 0 means all. A leader's bad entry is replaced in the
	// next term.
	Term uint64
}

// damagedConn is the dialer's end of a connection, to which World.Damage applies.
type damagedConn struct {
	net.Conn
	sim  *World
	from int
}

// Write implements net.Conn.
func (c damagedConn) Write(frames []byte) (int, error) {
	d := c.sim.Damage.Load()
	isThis := func(way Link) bool { return way.From == c.from && Addr(way.To) == c.RemoteAddr().String() }
	if d != nil && slices.ContainsFunc(d.Ways, isThis) {
		frames = slices.Clone(frames)
		d.apply(frames)
	}
	if beginsSnapshot(frames) {
		c.sim.Machines[c.from].noteSnapshot()
	}
	n, err := c.Conn.Write(frames)
	c.sim.Machines[c.from].PeerBytes.Add(int64(n))
	return n, err
}

// beginsSnapshot reports whether a write begins with the header of a snapshot, for raft or for a refill.
func beginsSnapshot(frames []byte) bool {
	const header, methodSnapshot, methodState, formCall = 18, 7, 49, 1
	return len(frames) >= header && int(binary.LittleEndian.Uint32(frames)) <= len(frames) &&
		(frames[16] == methodSnapshot || frames[16] == methodState) && frames[17] == formCall
}

// apply damages the last entry of each append among some frames, as drawn in internal/replication/transport and
// internal/replication/raftgroup. It ignores other bytes, such as a handshake.
func (d *EntryDamage) apply(frames []byte) {
	const prefix, header, emptyAppend, methodAppend, formCall = 8, 18, 1 + 5*8 + 1, 1, 1
	castagnoli := crc32.MakeTable(crc32.Castagnoli)
	for len(frames) >= header {
		size := prefix + int(binary.LittleEndian.Uint32(frames))
		if size < header || size > len(frames) || crc32.Checksum(frames[prefix:size], castagnoli) != binary.LittleEndian.Uint32(frames[4:]) {
			return
		}
		frame, body := frames[:size], frames[header:size]
		frames = frames[size:]
		if frame[16] != methodAppend || frame[17] != formCall || len(body) <= emptyAppend {
			continue
		}
		if d.Term == 0 || d.Term == binary.LittleEndian.Uint64(body[1:]) {
			body[len(body)-1] ^= 1
			binary.LittleEndian.PutUint32(frame[4:], crc32.Checksum(frame[prefix:], castagnoli))
		}
	}
}
