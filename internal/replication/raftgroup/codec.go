package raftgroup

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	msgpack "github.com/hashicorp/go-msgpack/v2/codec"
	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
)

// The bodies of raft's RPCs, numbers little-endian. They do not name the sender, which is known
// from the handshake. Each begins with a version byte.
//
//	append    u8 1 | term u64 | prev index u64 | prev term u64 | commit u64 |
//	          the leader's last index u64, 0 if unknown | count uvarint | entries
//	entry     index uvarint | term uvarint | type u8 | time i64 |
//	          uvarint len, data | uvarint len, extensions: its checksum, see entrySum
//	appended  u8 1 | term u64 | last u64 | flags u8 (1 success, 2 no backoff)
//	vote      u8 1 | term u64 | last index u64 | last term u64 | flags u8 (1 transfer)
//	voted     u8 1 | term u64 | flags u8 (1 granted)
//	snapshot  u8 1 | term u64 | index u64 | index's term u64 | configuration
//	          index u64 | snapshot version u8 | uvarint len, configuration
//	installed u8 1 | term u64 | flags u8 (1 success)
//	confirm   u8 1 | term u64                    (request and response)
//	compare   u8 1 | index u64
//	compared  u8 1 | term u64 | last index u64 | index's term u64, 0 if
//	          unknown | flags u8 (1 leads)
//
// A pre-vote is encoded like a vote, TimeoutNow and its response are a version byte alone.
//
// Example: the request to confirm term 7 is 01 | 07 00 00 00 00 00 00 00.

// CodecVersion is the version of the format above.
const CodecVersion = 1

// entryBytesMin is the shortest entry: two uvarints, type, time, two lengths.
const entryBytesMin = 1 + 1 + 1 + 8 + 1 + 1

var errBody = fmt.Errorf("%w: malformed RPC body, or one of a newer version", errRefused)

// lastOffset is the offset of the leader's last index in an append.
const lastOffset = 1 + 4*8

// leaderLastIndex returns the last index of the leader that sent an append, 0 if unknown.
func leaderLastIndex(body []byte) uint64 {
	if len(body) < lastOffset+8 {
		return 0
	}
	return binary.LittleEndian.Uint64(body[lastOffset:])
}

func encodeAppend(req *raft.AppendEntriesRequest, last uint64) []byte {
	size := 5*8 + binary.MaxVarintLen64
	for _, entry := range req.Entries {
		size += entryBytesMin + 4*binary.MaxVarintLen64 + len(entry.Data) + len(entry.Extensions)
	}
	// A follower must not commit entries after those of this append: they may be of another term.
	// The Raft paper bounds the commit index by the last new entry (figure 2), raft by the last
	// entry of the log (raft.go: appendEntries).
	commit := min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	e := encode(size).u64(req.Term).u64(req.PrevLogEntry).u64(req.PrevLogTerm).u64(commit).u64(last)
	e.uvarint(uint64(len(req.Entries)))
	for _, entry := range req.Entries {
		e.uvarint(entry.Index).uvarint(entry.Term).u8(byte(entry.Type))
		e.u64(uint64(toNanos(entry.AppendedAt))).bytes(entry.Data).bytes(entry.Extensions)
	}
	return e.body
}

func decodeAppend(body []byte, header raft.RPCHeader) (*raft.AppendEntriesRequest, error) {
	d := decode(body)
	req := &raft.AppendEntriesRequest{
		RPCHeader: header,
		Term:      d.u64(), PrevLogEntry: d.u64(), PrevLogTerm: d.u64(), LeaderCommitIndex: d.u64(),
	}
	d.u64() // see leaderLastIndex
	count := d.uvarint()
	// Check the count before allocating for it.
	if rest := *d; !rest.skipEntries(count) {
		return nil, errBody
	}
	// One allocation for all entries, which are released together.
	entries := make([]raft.Log, count)
	if count > 0 {
		req.Entries = make([]*raft.Log, count)
	}
	for i := range entries {
		entries[i] = raft.Log{
			Index: d.uvarint(), Term: d.uvarint(), Type: raft.LogType(d.u8()),
			AppendedAt: fromNanos(int64(d.u64())), Data: d.bytes(), Extensions: d.bytes(),
		}
		req.Entries[i] = &entries[i]
		if entries[i].Type == raft.LogConfiguration && !validConfiguration(entries[i].Data) {
			return nil, errBody
		}
	}
	return req, d.end()
}

// skipEntries reports whether the rest of the body is exactly count entries.
func (d *decoder) skipEntries(count uint64) bool {
	if count > uint64(len(d.body)/entryBytesMin) {
		return false
	}
	for range count {
		d.uvarint()
		d.uvarint()
		d.next(1 + 8)
		d.bytes()
		d.bytes()
	}
	return d.end() == nil
}

// serverBytesMin is the shortest server in a configuration: a MessagePack map of three names, each with a value.
const serverBytesMin = 1 + len("Suffrage"+"ID"+"Address") + 3*2

// validConfiguration reports whether raft can decode a configuration. raft panics if it cannot
// (configuration.go: DecodeConfiguration).
func validConfiguration(configuration []byte) (ok bool) {
	// raft allocates for the lengths that a configuration claims. This pass skips all values, and so checks them first.
	var outline struct{ Servers []struct{} }
	var handle msgpack.MsgpackHandle
	handle.MaxInitLen = 64 // for a name that is a list of bytes
	err := msgpack.NewDecoderBytes(configuration, &handle).Decode(&outline)
	if err != nil || len(outline.Servers) > len(configuration)/serverBytesMin {
		return false
	}
	defer func() { ok = recover() == nil }()
	raft.DecodeConfiguration(configuration)
	return
}

// isHeartbeat reports whether an append is a heartbeat, by the same rule as raft's own transport
// (net_transport.go: handleCommand).
func isHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.Term != 0 && req.PrevLogEntry == 0 && req.PrevLogTerm == 0 &&
		len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// encodeResponse encodes the response of raft to any RPC.
func encodeResponse(response raft.RPCResponse) ([]byte, error) {
	if response.Error != nil {
		return nil, response.Error
	}
	switch r := response.Response.(type) {
	case *raft.AppendEntriesResponse:
		return encodeAppendResponse(r), nil
	case *raft.RequestVoteResponse:
		return encodeResult(r.Term, r.Granted), nil
	case *raft.RequestPreVoteResponse:
		return encodeResult(r.Term, r.Granted), nil
	case *raft.InstallSnapshotResponse:
		return encodeResult(r.Term, r.Success), nil
	case *raft.TimeoutNowResponse:
		return encode(0).body, nil
	}
	return nil, fmt.Errorf("raft returned an unexpected %T", response.Response)
}

func encodeAppendResponse(resp *raft.AppendEntriesResponse) []byte {
	return encode(17).u64(resp.Term).u64(resp.LastLog).flags(resp.Success, resp.NoRetryBackoff).body
}

func decodeAppendResponse(body []byte, resp *raft.AppendEntriesResponse) error {
	d := decode(body)
	term, last, flags := d.u64(), d.u64(), d.u8()
	if err := d.end(); err != nil {
		return err
	}
	*resp = raft.AppendEntriesResponse{
		Term: term, LastLog: last, Success: flag(flags, 0), NoRetryBackoff: flag(flags, 1),
	}
	return nil
}

func encodeVote(term, lastIndex, lastTerm uint64, transfer bool) []byte {
	return encode(25).u64(term).u64(lastIndex).u64(lastTerm).flags(transfer).body
}

func decodeVote(body []byte, header raft.RPCHeader) (*raft.RequestVoteRequest, error) {
	d := decode(body)
	req := &raft.RequestVoteRequest{
		RPCHeader: header,
		Term:      d.u64(), LastLogIndex: d.u64(), LastLogTerm: d.u64(), LeadershipTransfer: flag(d.u8(), 0),
	}
	return req, d.end()
}

// encodeResult encodes a response that has a term and a bool.
func encodeResult(term uint64, ok bool) []byte { return encode(9).u64(term).flags(ok).body }

func decodeResult(body []byte) (term uint64, ok bool, err error) {
	d := decode(body)
	term, ok = d.u64(), flag(d.u8(), 0)
	return term, ok, d.end()
}

func encodeSnapshot(req *raft.InstallSnapshotRequest) []byte {
	e := encode(64 + len(req.Configuration)).u64(req.Term).u64(req.LastLogIndex).u64(req.LastLogTerm)
	return e.u64(req.ConfigurationIndex).u8(byte(req.SnapshotVersion)).bytes(req.Configuration).body
}

func decodeSnapshot(body []byte, header raft.RPCHeader) (*raft.InstallSnapshotRequest, error) {
	d := decode(body)
	req := &raft.InstallSnapshotRequest{
		RPCHeader: header, Leader: header.Addr,
		Term: d.u64(), LastLogIndex: d.u64(), LastLogTerm: d.u64(),
		ConfigurationIndex: d.u64(), SnapshotVersion: raft.SnapshotVersion(d.u8()), Configuration: d.bytes(),
	}
	if !validConfiguration(req.Configuration) {
		return nil, errBody
	}
	return req, d.end()
}

// logPosition is what a node answers to MethodCompare.
type logPosition struct {
	term, last uint64
	// entryTerm is the term of the entry that was asked for; 0 if it is unknown.
	entryTerm uint64
	leads     bool
}

func encodePosition(p logPosition) []byte {
	return encode(25).u64(p.term).u64(p.last).u64(p.entryTerm).flags(p.leads).body
}

func decodePosition(body []byte) (logPosition, error) {
	d := decode(body)
	p := logPosition{term: d.u64(), last: d.u64(), entryTerm: d.u64(), leads: flag(d.u8(), 0)}
	return p, d.end()
}

func encodeTerm(term uint64) []byte { return encode(8).u64(term).body }

func decodeTerm(body []byte) (uint64, error) {
	d := decode(body)
	term := d.u64()
	return term, d.end()
}

// noTime encodes the zero time.
const noTime = math.MinInt64

func toNanos(t time.Time) int64 {
	if t.IsZero() {
		return noTime
	}
	return t.UnixNano()
}

func fromNanos(nanos int64) time.Time {
	if nanos == noTime {
		return time.Time{}
	}
	return time.Unix(0, nanos)
}

// addressOf returns the address of a member as raft knows it: its id. Only Config.Locate knows
// where a member listens.
//
// raft records a vote by the address of the candidate (raft.go: requestVote). If that were
// host:port, two members that swap addresses, or one that takes over the address of another, could
// both get the vote of one voter in one term, the second without a check of its log.
func addressOf(id transport.NodeID) raft.ServerAddress { return raft.ServerAddress(id) }
