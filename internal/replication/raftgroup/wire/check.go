package wire

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
)

// ErrRefused is wrapped by the errors of RPCs that raft does not get.
var ErrRefused error = &transport.CodedError{Code: transport.CodeRefused, Text: refusedText}

// Mixed(v0.7.0): that release sends no code, and recognizes a rejection by this beginning.
const refusedText = "refused"

// Impossible returns an ErrRefused for an RPC that no correct member sends.
func Impossible(format string, args ...any) error {
	return fmt.Errorf("%w, because a correct member never sends this: %s", ErrRefused, fmt.Sprintf(format, args...))
}

// IsRejection reports whether another member has answered with ErrRefused.
func IsRejection(err error) bool {
	remote, ok := errors.AsType[*transport.RemoteError](err)
	return ok && (remote.Code == transport.CodeRefused || strings.HasPrefix(remote.Text, refusedText))
}

// CheckAppend checks an append. Its entries follow the previous one without a gap, their terms do
// not decrease, and each is what its leader has stored and can be merged.
func CheckAppend(req *raft.AppendEntriesRequest) error {
	index, term := req.PrevLogEntry, req.PrevLogTerm
	if last := index + uint64(len(req.Entries)); last < index || req.LeaderCommitIndex > last {
		return Impossible("an append of %d entries after entry %d commits entry %d", len(req.Entries), index, req.LeaderCommitIndex)
	}
	for _, e := range req.Entries {
		index++
		if e.Index != index || e.Term < term || e.Term > req.Term {
			return Impossible("entry %d of term %d where entry %d of term %d to %d follows", e.Index, e.Term, index, term, req.Term)
		}
		term = e.Term
		if err := checkEntry(e); err != nil {
			return err
		}
	}
	return nil
}

// CheckSnapshot checks what a snapshot says of itself. Its term may be later than that of its leader, if
// another one was elected meanwhile. So may that of the previous entry of an append.
func CheckSnapshot(req *raft.InstallSnapshotRequest) error {
	if req.LastLogIndex == 0 || req.ConfigurationIndex > req.LastLogIndex {
		return Impossible("a snapshot of entry %d of term %d, with the configuration of entry %d", req.LastLogIndex, req.LastLogTerm, req.ConfigurationIndex)
	}
	return checkConfiguration(req.Configuration)
}

// checkEntry checks the content of an entry.
func checkEntry(e *raft.Log) error {
	if sum := EntrySum(e); len(e.Extensions) != EntrySumBytes || binary.LittleEndian.Uint32(e.Extensions) != sum {
		return Impossible("entry %d has checksum %x, not %08x", e.Index, e.Extensions, sum)
	}
	switch e.Type {
	case raft.LogNoop:
		return nil
	case raft.LogConfiguration:
		return checkConfiguration(e.Data)
	case raft.LogCommand:
		if err := storage.CheckEntry(e.Data); err != nil {
			return fmt.Errorf("%w: entry %d cannot be merged: %w", ErrRefused, e.Index, err)
		}
		return nil
	}
	return Impossible("entry %d has type %d", e.Index, e.Type)
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// EntrySumBytes is the length of the checksum of an entry, in raft.Log.Extensions.
const EntrySumBytes = 4

// EntrySum returns the checksum that a leader stores with a new entry. It stays with the entry on
// every node, so that a bit that flips in the memory of one reaches no other.
func EntrySum(e *raft.Log) uint32 {
	var head [17]byte
	binary.LittleEndian.PutUint64(head[:], e.Index)
	binary.LittleEndian.PutUint64(head[8:], e.Term)
	head[16] = byte(e.Type)
	return crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, e.Data)
}

// checkConfiguration checks the members of a configuration.
func checkConfiguration(data []byte) error {
	if !validConfiguration(data) {
		return ErrBody
	}
	voters := 0
	seen := make(map[raft.ServerID]bool)
	for _, s := range raft.DecodeConfiguration(data).Servers {
		if _, err := transport.ParseNodeID(string(s.ID)); err != nil || seen[s.ID] || s.Address != AddressOf(transport.NodeID(s.ID)) || s.Suffrage > raft.Nonvoter {
			return Impossible("a configuration with the member %+v", s)
		}
		seen[s.ID] = true
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	if voters == 0 {
		return Impossible("a configuration without voters")
	}
	return nil
}
