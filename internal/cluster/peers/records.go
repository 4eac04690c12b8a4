package peers

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"maps"
	"os"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate/internal/base/sorting"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

// Raft assumes that a member never forgets an entry or a vote. A disk with older data breaks that assumption: a virtual
// machine that was reset to a snapshot, a directory restored from a backup, or a second process on a copy. The node
// cannot notice that, but the other members can. Each remembers the newest start of every other member, and up to which
// index that member had stored the committed log. A member that comes with less is refused at the handshake, before any
// message of raft, and stops.
//
// A start is one run of a node's process. It has a number, which counts the starts with that data directory, and a
// random id. The id exposes an old copy that was started often enough to reach the same number again.
//
// Invariants:
//
//   - A node saves the id of its start before it listens, so no member ever meets a start that a crash could undo.
//   - Only committed entries are expected of a member, because raft may truncate all others.
//   - A record never expects more than the member once had. It may expect less, if it is old or lost. So a failure to
//     read or write members.json, the file of the records, only weakens the check, and never stops this node.
//
// The records also hold the profiles (profile.go) and the releases (release.go) of the members. Only the goroutine of
// run writes the file.

const (
	// membersBytesMax bounds members.json. Nine members take 2 KiB, and knownMax of the largest profiles still fit.
	membersBytesMax = 192 << 10
	// memberSaveInterval is how often indexes are saved. They are one interval old when they are
	// saved, so that nodes accept each other on copies of their disks that were taken within a
	// minute.
	memberSaveInterval = time.Minute
)

// memberRecord is what a node remembers of a member.
type memberRecord struct {
	Node    transport.NodeID `json:"node"`
	Profile peerinfo.Profile `json:"profile,omitzero"`
	// Start is the number of the newest start that this node has met, and ID its id.
	Start uint64            `json:"start,omitempty"`
	ID    transport.StartID `json:"id,omitzero"`
	// Index is a committed entry that the member has stored. It lags behind newest; see memberSaveInterval.
	Index uint64 `json:"index"`
	// Checksum is the last field in the file: the CRC-32 of the compact JSON of the record without it, in hex.
	Checksum string `json:"checksum,omitempty"`

	// newest is the last committed entry that the member is known to have stored, and newer was newest at the last call
	// of age. Each call of age moves the values on: newest to newer, and newer to Index.
	newer, newest uint64
	// refused is the last start that was refused, and reason says why. The refusal holds for that whole start.
	refused transport.StartID
	reason  string
	// refuted is a profile that the member itself has corrected. Other nodes may still pass it on.
	refuted peerinfo.Profile
	// supportedStart is the start in which the member last reported a supported release. After a restart it may run another.
	supportedStart uint64
	// tooOldStart is the last start for which the log has named the member's unsupported release.
	tooOldStart uint64
}

// stored returns the last index that the member surely has in its log.
func (a *memberRecord) stored() uint64 { return max(a.Index, a.newest) }

// outdated returns why the data of a member is older than it was; "" if it is not. starts is what the member has
// presented. stored is an index that the member was known to have before it presented them, or 0. A later index must
// not be used, because the member may have stored that entry after it had read the end of its log.
func (a *memberRecord) outdated(starts transport.Starts, stored uint64) string {
	id, known := starts.ID(a.Start)
	if starts.Count > a.Start {
		// The member has restarted since this node last met it, so all that is known is from before this start.
		stored = a.stored()
	}
	switch {
	case a.reason != "" && a.refused == starts.Newest[0]:
		return a.reason
	case starts.Count < a.Start:
		return fmt.Sprintf("its last known start was %d, but it now reports %d", a.Start, starts.Count)
	case known && id != a.ID:
		// The directory has another start under that number, so it was copied before the known start. A node presents
		// only its newest ids; if the known start is older than those, only the other checks apply.
		return fmt.Sprintf("its last known start was %d, which its data directory does not contain", a.Start)
	case starts.LastIndex < stored:
		return fmt.Sprintf("its log had entry %d and ends at %d", stored, starts.LastIndex)
	}
	return ""
}

// memberRecords holds the records of all members, and saves them in members.json. It is safe for concurrent use.
type memberRecords struct {
	id  transport.NodeID // of this node
	dir *datadir.Dir
	log *slog.Logger
	// unsaved has an element when the newest start or profile of a member is not saved yet.
	unsaved chan struct{}
	// current returns the members of the cluster, or nil.
	current func() []raftgroup.Member

	// mu guards members and the records.
	mu      sync.Mutex
	members map[transport.NodeID]*memberRecord
}

// openRecords reads the records. Without its record no member is refused, so a damaged file is no reason
// to stop.
func openRecords(dir *datadir.Dir, log *slog.Logger, current func() []raftgroup.Member) *memberRecords {
	m := &memberRecords{
		id: dir.Identity().Node, dir: dir, log: log, current: current,
		unsaved: make(chan struct{}, 1), members: make(map[transport.NodeID]*memberRecord),
	}
	members, err := loadMembers(dir)
	if err != nil {
		log.Warn(datadir.MembersFile+" cannot be read and is written again; until then members with older data may not be noticed", "error", err)
	}
	for _, a := range members {
		m.members[a.Node] = &a
	}
	if err != nil || slices.ContainsFunc(members, func(a memberRecord) bool { return a.Checksum == "" }) {
		m.saveSoon()
	}
	return m
}

// loadMembers returns the intact records, also if there is an error. They are nil if there is no file.
func loadMembers(d *datadir.Dir) (members []memberRecord, err error) {
	data, err := d.Read(datadir.MembersFile, membersBytesMax)
	if errors.Is(err, os.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return decodeMembers(data)
}

// decodeMembers returns the intact records of a file, and an error if any record is damaged. Each record has its own
// checksum, so that damage to one record does not cost the others.
func decodeMembers(data []byte) (members []memberRecord, err error) {
	var compact bytes.Buffer
	var texts []json.RawMessage
	if err := cmp.Or(json.Compact(&compact, data), json.Unmarshal(compact.Bytes(), &texts)); err != nil {
		return nil, err
	}
	members = make([]memberRecord, 0, len(texts))
	for i, text := range texts {
		var a memberRecord
		intact := json.Unmarshal(text, &a) == nil
		if body, ok := bytes.CutSuffix(text, []byte(`,"checksum":"`+a.Checksum+`"}`)); ok {
			intact = intact && a.Checksum == checksumOf(append(body, '}'))
		} else {
			// Stored(v0.4.0): that release wrote records without a checksum. The strict decoder tells such a record from
			// a record in which the name of the checksum is damaged.
			strict := json.NewDecoder(bytes.NewReader(text))
			strict.DisallowUnknownFields()
			intact = intact && a.Checksum == "" && strict.Decode(&a) == nil
		}
		if intact {
			members = append(members, a)
		} else {
			err = fmt.Errorf("record %d is damaged", i+1)
		}
	}
	return members, err
}

// encodeMembers sets the checksums of the records, and returns the content of the file.
func encodeMembers(members []memberRecord) ([]byte, error) {
	for i := range members {
		members[i].Checksum = ""
		text, err := json.Marshal(members[i])
		if err != nil {
			return nil, err
		}
		members[i].Checksum = checksumOf(text)
	}
	return json.MarshalIndent(members, "", "  ")
}

func checksumOf(text []byte) string { return fmt.Sprintf("%08x", crc32.ChecksumIEEE(text)) }

// rollbackDetector implements transport.RollbackDetector. The records judge the other members, and the two methods
// below are this node's side of the same check.
type rollbackDetector struct {
	*memberRecords
	local *localNode
}

// Starts returns the starts of this node and the end of its log, which it presents at each handshake.
func (d rollbackDetector) Starts() transport.Starts {
	own := d.local.dir.Identity().Starts
	starts := transport.Starts{Count: own.Count, LastIndex: d.local.replica.Data().LastIndex()}
	copy(starts.Newest[:], own.Newest)
	return starts
}

// Refused stops this node, because another member has found its data outdated. An observer, which is a member that
// never votes, may restart and join as a new member.
func (d rollbackDetector) Refused(by *transport.RefusedError) {
	err := fmt.Errorf("%w: the member at %s refuses this node, because %s", fatal.ErrOutdated, by.Addr, by.Message)
	d.local.act(d.local.node().Outdated(err))
}

// read returns a copy of the record of a member. It is empty if there is none.
func (m *memberRecords) read(id transport.NodeID) memberRecord {
	m.mu.Lock()
	defer m.mu.Unlock()
	if a := m.members[id]; a != nil {
		return *a
	}
	return memberRecord{}
}

// StoredIndex returns the last index that a member surely has in its log; 0 if none is known.
func (m *memberRecords) StoredIndex(member transport.NodeID) uint64 {
	a := m.read(member)
	return a.stored()
}

// Check runs at each handshake with a member. It returns an error if the data of the member is outdated, and otherwise
// remembers a new start. See memberRecord.outdated for stored.
func (m *memberRecords) Check(from transport.NodeID, class transport.Class, starts transport.Starts, stored uint64) error {
	m.mu.Lock()
	defer m.mu.Unlock()
	a := m.of(from)
	if reason := a.outdated(starts, stored); reason != "" {
		if a.reason == "" || a.refused != starts.Newest[0] {
			a.refused, a.reason = starts.Newest[0], reason
			m.log.Error("a member is refused because its data directory is an older copy", "member", from, "reason", reason)
		}
		return errors.New(reason)
	}
	// A probe connection only asks questions, and its sender may be a copy that is about to find that out and stop.
	// Remembering that start would lock the original out. On any other connection the member is about to take part.
	if class != transport.Probe && starts.Count > a.Start {
		a.Start, a.ID = starts.Count, starts.Newest[0]
		m.saveSoon()
	}
	return nil
}

// saveSoon makes run save the records.
func (m *memberRecords) saveSoon() {
	select {
	case m.unsaved <- struct{}{}:
	default: // it is about to
	}
}

// HasMet reports whether a node has connected to this node as a member that takes part in the cluster.
func (m *memberRecords) HasMet(id transport.NodeID) bool { return m.read(id).Start > 0 }

// of returns the record of a member. If there are too many, the one it returns is not kept. The caller
// holds mu.
func (m *memberRecords) of(id transport.NodeID) *memberRecord {
	a := m.members[id]
	if a == nil {
		a = &memberRecord{Node: id}
		if len(m.members) < knownMax {
			m.members[id] = a
		}
	}
	return a
}

// setStoredIndex notes that a member has the committed log up to an index on its disk.
func (m *memberRecords) setStoredIndex(id transport.NodeID, index uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	// While a cluster forms, entries can be sent before the two nodes have met. Check would then take the running start
	// for a new one, and expect the index of a handshake that may be older than the entry. So an index counts only once
	// a start is known. The record of this node itself has no start, and serves knownCommit.
	if a := m.of(id); a.Start > 0 || id == m.id {
		a.newest = max(a.newest, index)
	}
}

// knownCommit returns an index up to which this node knew the log to be committed when it last
// saved the records.
func (m *memberRecords) knownCommit() uint64 {
	m.mu.Lock()
	defer m.mu.Unlock()
	return m.of(m.id).Index
}

// run saves changes until ctx ends: a new start or profile immediately, and indexes every memberSaveInterval. After a
// failure it tries again at the next change or interval.
func (m *memberRecords) run(ctx context.Context) {
	ticker := time.NewTicker(memberSaveInterval)
	defer ticker.Stop()
	for changed := false; ; {
		select {
		case <-m.unsaved:
			changed = true
		case <-ticker.C:
			changed = m.age() || changed
		case <-ctx.Done():
			return
		}
		if !changed {
			continue
		}
		if err := m.save(); err != nil {
			m.log.Warn(datadir.MembersFile+" could not be saved; retrying", "error", err)
			continue
		}
		changed = false
	}
}

// age makes the indexes of the last interval those that are saved next, and forgets nodes that are
// no longer members. It returns true if anything changes.
func (m *memberRecords) age() (changed bool) {
	members := m.current()
	m.mu.Lock()
	defer m.mu.Unlock()
	changed = m.forgetOthers(members)
	for _, a := range m.members {
		changed = changed || a.newer > a.Index
		a.Index, a.newer = max(a.Index, a.newer), a.newest
	}
	return changed
}

// forgetOthers forgets all nodes but the members, and reports whether there were any. It forgets nothing while the
// members are unknown. A node that has just joined may not be in the configuration yet, and is forgotten too; it
// introduces itself again. The caller holds mu.
func (m *memberRecords) forgetOthers(members []raftgroup.Member) bool {
	before := len(m.members)
	maps.DeleteFunc(m.members, func(id transport.NodeID, _ *memberRecord) bool {
		return len(members) > 0 && !slices.ContainsFunc(members, func(m raftgroup.Member) bool { return m.ID == id })
	})
	return len(m.members) < before
}

// save writes members.json. It does not hold mu during the write, so a slow disk delays no handshake.
func (m *memberRecords) save() error {
	m.mu.Lock()
	members := make([]memberRecord, 0, len(m.members))
	for _, a := range m.members {
		members = append(members, *a)
	}
	m.mu.Unlock()
	sorting.Stable(members, func(a, b memberRecord) int { return strings.Compare(string(a.Node), string(b.Node)) })
	data, err := encodeMembers(members)
	if err != nil {
		return err
	}
	return m.dir.Write(datadir.MembersFile, append(data, '\n'))
}
