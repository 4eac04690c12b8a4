package raftgroup

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"strings"
	"time"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/storage"
)

// Members have bugs too, and memory has errors. raft believes what a member sends: it stores
// entries with a gap before them and panics when it commits them, it adopts the highest possible
// term, after which there is no election, and it stores what no node can merge. All of that is on
// disk, so no restart helps. So an RPC reaches raft only if a leader or candidate without a bug
// could have sent it.

// errRefused is wrapped by the errors of RPCs that raft does not get.
var errRefused = errors.New("refused")

func impossible(format string, args ...any) error {
	return fmt.Errorf("%w, because a correct member never sends this: %s", errRefused, fmt.Sprintf(format, args...))
}

// isRejection reports whether another member has answered with errRefused.
func isRejection(err error) bool {
	remote, ok := errors.AsType[*transport.RemoteError](err)
	return ok && strings.HasPrefix(remote.Text, errRefused.Error())
}

// refusalInterval is how often refused RPCs are logged.
const refusalInterval = time.Minute

// noteRefusal logs that an RPC of another member was refused.
func (t *raftTransport) noteRefusal(from raft.RPCHeader, err error) {
	last, now := t.refused.Load(), time.Now()
	if errors.Is(err, errRefused) && (last == nil || now.Sub(*last) >= refusalInterval) && t.refused.CompareAndSwap(last, &now) {
		t.config.Log.Error("rejected a message from a member: one of the two nodes has a bug or corrupt memory, or this node runs an older release",
			"member", string(from.ID), "error", err)
	}
}

// checkTerm checks the term of any RPC or response.
func (t *raftTransport) checkTerm(term uint64) error {
	if !t.stable.reachable(term) {
		return impossible("term %d after term %d: too many elections to be plausible", term, t.stable.term.Load())
	}
	return nil
}

// checkLeader checks the term of an RPC that only the leader of that term sends.
func (t *raftTransport) checkLeader(term uint64) error {
	// The state is read last: raft leaves it before it changes the term.
	if state := t.raft.Load(); t.stable.term.Load() == term && state != nil && (*state).State() == raft.Leader {
		return impossible("this node itself leads term %d", term)
	}
	return t.checkTerm(term)
}

// checkOtherLeader returns an error if this node follows another leader than the sender. raft may
// still name the previous leader for a moment, until the next heartbeat, so this is only for what is
// sent again.
func (t *raftTransport) checkOtherLeader(from raft.RPCHeader) error {
	if state := t.raft.Load(); state != nil {
		if _, leader := (*state).LeaderWithID(); leader != "" && string(leader) != string(from.ID) {
			return impossible("node %s acts as the leader, which is node %s", from.ID, leader)
		}
	}
	return nil
}

// readVote reads the request for a vote, or for a pre-vote.
func (t *raftTransport) readVote(in *incoming) (*raft.RequestVoteRequest, error) {
	req, err := decodeVote(in.body, in.header)
	if err == nil && req.LastLogTerm >= req.Term {
		err = impossible("a candidate of term %d has an entry of term %d", req.Term, req.LastLogTerm)
	}
	if err == nil {
		err = t.checkTerm(req.Term)
	}
	return req, err
}

// readAppendResponse sets resp, unless it returns an error.
func (t *raftTransport) readAppendResponse(body []byte, resp *raft.AppendEntriesResponse) error {
	var read raft.AppendEntriesResponse
	err := decodeAppendResponse(body, &read)
	if err == nil {
		err = t.checkTerm(read.Term)
	}
	if err == nil {
		*resp = read
	}
	return err
}

// readResult reads the response to a vote, a pre-vote or a snapshot.
func (t *raftTransport) readResult(body []byte) (term uint64, ok bool, err error) {
	if term, ok, err = decodeResult(body); err == nil {
		err = t.checkTerm(term)
	}
	if err != nil {
		return 0, false, err
	}
	return term, ok, nil
}

// checkAppend checks an append. Its entries follow the previous one without a gap, their terms do
// not decrease, and each is what its leader has stored and can be merged.
func checkAppend(req *raft.AppendEntriesRequest) error {
	index, term := req.PrevLogEntry, req.PrevLogTerm
	if last := index + uint64(len(req.Entries)); last < index || req.LeaderCommitIndex > last {
		return impossible("an append of %d entries after entry %d commits entry %d", len(req.Entries), index, req.LeaderCommitIndex)
	}
	for _, e := range req.Entries {
		index++
		if e.Index != index || e.Term < term || e.Term > req.Term {
			return impossible("entry %d of term %d where entry %d of term %d to %d follows", e.Index, e.Term, index, term, req.Term)
		}
		term = e.Term
		if err := checkEntry(e); err != nil {
			return err
		}
	}
	return nil
}

// checkSnapshot checks what a snapshot says of itself. Its term may be later than that of its leader, if
// another one was elected meanwhile. So may that of the previous entry of an append.
func checkSnapshot(req *raft.InstallSnapshotRequest) error {
	if req.LastLogIndex == 0 || req.ConfigurationIndex > req.LastLogIndex {
		return impossible("a snapshot of entry %d of term %d, with the configuration of entry %d", req.LastLogIndex, req.LastLogTerm, req.ConfigurationIndex)
	}
	return checkConfiguration(req.Configuration)
}

// checkEntry checks the content of an entry.
func checkEntry(e *raft.Log) error {
	if sum := entrySum(e); len(e.Extensions) != entrySumBytes || binary.LittleEndian.Uint32(e.Extensions) != sum {
		return impossible("entry %d has checksum %x, not %08x", e.Index, e.Extensions, sum)
	}
	switch e.Type {
	case raft.LogNoop:
		return nil
	case raft.LogConfiguration:
		return checkConfiguration(e.Data)
	case raft.LogCommand:
		if err := storage.CheckEntry(e.Data); err != nil {
			return fmt.Errorf("%w: entry %d cannot be merged: %w", errRefused, e.Index, err)
		}
		return nil
	}
	return impossible("entry %d has type %d", e.Index, e.Type)
}

// entrySumBytes is the length of the checksum of an entry, in raft.Log.Extensions.
const entrySumBytes = 4

// entrySum returns the checksum that a leader stores with a new entry. It stays with the entry on
// every node, so that a bit that flips in the memory of one reaches no other.
func entrySum(e *raft.Log) uint32 {
	var head [17]byte
	binary.LittleEndian.PutUint64(head[:], e.Index)
	binary.LittleEndian.PutUint64(head[8:], e.Term)
	head[16] = byte(e.Type)
	return crc32.Update(crc32.Checksum(head[:], castagnoli), castagnoli, e.Data)
}

// checkConfiguration checks the members of a configuration.
func checkConfiguration(data []byte) error {
	if !validConfiguration(data) {
		return errBody
	}
	voters := 0
	seen := make(map[raft.ServerID]bool)
	for _, s := range raft.DecodeConfiguration(data).Servers {
		if _, err := transport.ParseNodeID(string(s.ID)); err != nil || seen[s.ID] || s.Address != addressOf(transport.NodeID(s.ID)) || s.Suffrage > raft.Nonvoter {
			return impossible("a configuration with the member %+v", s)
		}
		seen[s.ID] = true
		if s.Suffrage == raft.Voter {
			voters++
		}
	}
	if voters == 0 {
		return impossible("a configuration without voters")
	}
	return nil
}
