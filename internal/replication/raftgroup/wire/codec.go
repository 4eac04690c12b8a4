// Package wire encodes the RPCs of raft, and refuses the bodies that no correct member sends. It has no state: package raftgroup
// checks what depends on the term and the log.
package wire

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
//	          uvarint len, data | uvarint len, extensions: its checksum, see EntrySum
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

// Version is the version of the format above.
const Version = 1

// entryBytesMin is the shortest entry: two uvarints, type, time, two lengths.
const entryBytesMin = 1 + 1 + 1 + 8 + 1 + 1

// ErrBody refuses a body that cannot be decoded.
var ErrBody = fmt.Errorf("%w: malformed RPC body, or one of a newer version", ErrRefused)

// lastOffset is the offset of the leader's last index in an append.
const lastOffset = 1 + 4*8

// LeaderLastIndex returns the last index of the leader that sent an append, 0 if unknown.
func LeaderLastIndex(body []byte) uint64 {
	if len(body) < lastOffset+8 {
		return 0
	}
	return binary.LittleEndian.Uint64(body[lastOffset:])
}

// EncodeAppend encodes an append of a leader whose log ends at last.
func EncodeAppend(req *raft.AppendEntriesRequest, last uint64) []byte {
	size := 5*8 + binary.MaxVarintLen64
	for _, entry := range req.Entries {
		size += entryBytesMin + 4*binary.MaxVarintLen64 + len(entry.Data) + len(entry.Extensions)
	}
	// A follower must not commit entries after those of this append: they may be of another term.
	// The Raft paper bounds the commit index by the last new entry (figure 2), raft by the last
	// entry of the log (raft.go: appendEntries).
	commit := min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
	e := Encode(size).U64(req.Term).U64(req.PrevLogEntry).U64(req.PrevLogTerm).U64(commit).U64(last)
	e.Uvarint(uint64(len(req.Entries)))
	for _, entry := range req.Entries {
		e.Uvarint(entry.Index).Uvarint(entry.Term).U8(byte(entry.Type))
		e.U64(uint64(ToNanos(entry.AppendedAt))).Bytes(entry.Data).Bytes(entry.Extensions)
	}
	return e.Body
}

// DecodeAppend decodes an append. Its entries share the memory of the body.
func DecodeAppend(body []byte, header raft.RPCHeader) (*raft.AppendEntriesRequest, error) {
	d := Decode(body)
	req := &raft.AppendEntriesRequest{
		RPCHeader: header,
		Term:      d.U64(), PrevLogEntry: d.U64(), PrevLogTerm: d.U64(), LeaderCommitIndex: d.U64(),
	}
	d.U64() // see LeaderLastIndex
	count := d.Uvarint()
	// Check the count before allocating for it.
	if rest := *d; !rest.skipEntries(count) {
		return nil, ErrBody
	}
	// One allocation for all entries, which are released together.
	entries := make([]raft.Log, count)
	if count > 0 {
		req.Entries = make([]*raft.Log, count)
	}
	for i := range entries {
		entries[i] = raft.Log{
			Index: d.Uvarint(), Term: d.Uvarint(), Type: raft.LogType(d.U8()),
			AppendedAt: FromNanos(int64(d.U64())), Data: d.Bytes(), Extensions: d.Bytes(),
		}
		req.Entries[i] = &entries[i]
		if entries[i].Type == raft.LogConfiguration && !validConfiguration(entries[i].Data) {
			return nil, ErrBody
		}
	}
	return req, d.End()
}

// skipEntries reports whether the rest of the body is exactly count entries.
func (d *Decoder) skipEntries(count uint64) bool {
	if count > uint64(len(d.body)/entryBytesMin) {
		return false
	}
	for range count {
		d.Uvarint()
		d.Uvarint()
		d.next(1 + 8)
		d.Bytes()
		d.Bytes()
	}
	return d.End() == nil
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

// IsHeartbeat reports whether an append is a heartbeat, by the same rule as raft's own transport
// (net_transport.go: handleCommand).
func IsHeartbeat(req *raft.AppendEntriesRequest) bool {
	return req.Term != 0 && req.PrevLogEntry == 0 && req.PrevLogTerm == 0 &&
		len(req.Entries) == 0 && req.LeaderCommitIndex == 0
}

// EncodeResponse encodes the response of raft to any RPC.
func EncodeResponse(response raft.RPCResponse) ([]byte, error) {
	if response.Error != nil {
		return nil, response.Error
	}
	switch r := response.Response.(type) {
	case *raft.AppendEntriesResponse:
		return EncodeAppendResponse(r), nil
	case *raft.RequestVoteResponse:
		return EncodeResult(r.Term, r.Granted), nil
	case *raft.RequestPreVoteResponse:
		return EncodeResult(r.Term, r.Granted), nil
	case *raft.InstallSnapshotResponse:
		return EncodeResult(r.Term, r.Success), nil
	case *raft.TimeoutNowResponse:
		return Encode(0).Body, nil
	}
	return nil, fmt.Errorf("raft returned an unexpected %T", response.Response)
}

// EncodeAppendResponse encodes the response to an append.
func EncodeAppendResponse(resp *raft.AppendEntriesResponse) []byte {
	return Encode(17).U64(resp.Term).U64(resp.LastLog).Flags(resp.Success, resp.NoRetryBackoff).Body
}

// DecodeAppendResponse sets resp, unless it returns an error.
func DecodeAppendResponse(body []byte, resp *raft.AppendEntriesResponse) error {
	d := Decode(body)
	term, last, flags := d.U64(), d.U64(), d.U8()
	if err := d.End(); err != nil {
		return err
	}
	*resp = raft.AppendEntriesResponse{
		Term: term, LastLog: last, Success: Flag(flags, 0), NoRetryBackoff: Flag(flags, 1),
	}
	return nil
}

// EncodeVote encodes the request for a vote or a pre-vote.
func EncodeVote(term, lastIndex, lastTerm uint64, transfer bool) []byte {
	return Encode(25).U64(term).U64(lastIndex).U64(lastTerm).Flags(transfer).Body
}

// DecodeVote decodes the request for a vote or a pre-vote.
func DecodeVote(body []byte, header raft.RPCHeader) (*raft.RequestVoteRequest, error) {
	d := Decode(body)
	req := &raft.RequestVoteRequest{
		RPCHeader: header,
		Term:      d.U64(), LastLogIndex: d.U64(), LastLogTerm: d.U64(), LeadershipTransfer: Flag(d.U8(), 0),
	}
	return req, d.End()
}

// EncodeResult encodes a response that has a term and a bool.
func EncodeResult(term uint64, ok bool) []byte { return Encode(9).U64(term).Flags(ok).Body }

// DecodeResult decodes a response that has a term and a bool.
func DecodeResult(body []byte) (term uint64, ok bool, err error) {
	d := Decode(body)
	term, ok = d.U64(), Flag(d.U8(), 0)
	return term, ok, d.End()
}

// EncodeSnapshot encodes the header of a snapshot.
func EncodeSnapshot(req *raft.InstallSnapshotRequest) []byte {
	e := Encode(64 + len(req.Configuration)).U64(req.Term).U64(req.LastLogIndex).U64(req.LastLogTerm)
	return e.U64(req.ConfigurationIndex).U8(byte(req.SnapshotVersion)).Bytes(req.Configuration).Body
}

// DecodeSnapshot decodes the header of a snapshot.
func DecodeSnapshot(body []byte, header raft.RPCHeader) (*raft.InstallSnapshotRequest, error) {
	d := Decode(body)
	req := &raft.InstallSnapshotRequest{
		RPCHeader: header, Leader: header.Addr,
		Term: d.U64(), LastLogIndex: d.U64(), LastLogTerm: d.U64(),
		ConfigurationIndex: d.U64(), SnapshotVersion: raft.SnapshotVersion(d.U8()), Configuration: d.Bytes(),
	}
	if !validConfiguration(req.Configuration) {
		return nil, ErrBody
	}
	return req, d.End()
}

// LogPosition is what a node answers to MethodCompare.
type LogPosition struct {
	Term, Last uint64
	// EntryTerm is the term of the entry that was asked for; 0 if it is unknown.
	EntryTerm uint64
	Leads     bool
}

// EncodePosition encodes the response to MethodCompare.
func EncodePosition(p LogPosition) []byte {
	return Encode(25).U64(p.Term).U64(p.Last).U64(p.EntryTerm).Flags(p.Leads).Body
}

// DecodePosition decodes the response to MethodCompare.
func DecodePosition(body []byte) (LogPosition, error) {
	d := Decode(body)
	p := LogPosition{Term: d.U64(), Last: d.U64(), EntryTerm: d.U64(), Leads: Flag(d.U8(), 0)}
	return p, d.End()
}

// EncodeTerm encodes a body that has only a term.
func EncodeTerm(term uint64) []byte { return Encode(8).U64(term).Body }

// DecodeTerm decodes a body that has only a term.
func DecodeTerm(body []byte) (uint64, error) {
	d := Decode(body)
	term := d.U64()
	return term, d.End()
}

// noTime encodes the zero time.
const noTime = math.MinInt64

// ToNanos returns the time of an entry as it is sent and stored.
func ToNanos(t time.Time) int64 {
	if t.IsZero() {
		return noTime
	}
	return t.UnixNano()
}

// FromNanos is the inverse of ToNanos.
func FromNanos(nanos int64) time.Time {
	if nanos == noTime {
		return time.Time{}
	}
	return time.Unix(0, nanos)
}

// AddressOf returns the address of a member as raft knows it: its id. Only raftgroup.Config.Locate knows
// where a member listens.
//
// raft records a vote by the address of the candidate (raft.go: requestVote). If that were
// host:port, two members that swap addresses, or one that takes over the address of another, could
// both get the vote of one voter in one term, the second without a check of its log.
func AddressOf(id transport.NodeID) raft.ServerAddress { return raft.ServerAddress(id) }
