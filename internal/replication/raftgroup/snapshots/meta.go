package snapshots

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate/internal/base/level"
)

// A snapshot is not a copy. The state is on disk already: a snapshot flushes it, and then records
// the log index that it reflects. That record is the file "snapshot", numbers little-endian:
//
//	"QRTNOTE" u8 version | group u64 | index u64 | term u64 | flushed u64 |
//	generation u64 | configuration index u64 | u32 len, configuration | crc32
//
// index and term are those of raft's snapshot. flushed is the index that the state had applied when
// it was flushed; the entries from there to index do not change the state. generation names the
// directory of the state, "state-N". A snapshot received from another node is a new directory, and
// the new file, renamed over the old one, makes it the state.

const (
	metaMagic = "QRTNOTE"
	// NoteVersion is the version of the format above.
	NoteVersion = 1
	metaFile    = "snapshot"
	metaHead    = len(metaMagic) + 1 + 6*8 + 4
	// metaBytesMax bounds the file: a configuration of nine voters and 32 observers takes less than 4 KiB.
	metaBytesMax = 64 << 10
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// snapshotMeta describes a snapshot.
type snapshotMeta struct {
	index, term        uint64
	flushed            uint64
	generation         uint64
	configurationIndex uint64
	configuration      []byte
}

// needsFile reports whether m differs from what a directory without the file stands for.
func (m *snapshotMeta) needsFile() bool { return m.index > 0 || m.generation > 1 }

func (m *snapshotMeta) append(dst []byte, group uint64) []byte {
	dst = append(append(dst, metaMagic...), NoteVersion)
	for _, u := range [...]uint64{group, m.index, m.term, m.flushed, m.generation, m.configurationIndex} {
		dst = binary.LittleEndian.AppendUint64(dst, u)
	}
	dst = binary.LittleEndian.AppendUint32(dst, uint32(len(m.configuration)))
	dst = append(dst, m.configuration...)
	return binary.LittleEndian.AppendUint32(dst, crc32.Checksum(dst, castagnoli))
}

func decodeMeta(data []byte, group uint64) (*snapshotMeta, error) {
	if len(data) < metaHead+4 || string(data[:len(metaMagic)]) != metaMagic {
		return nil, errors.New("not a snapshot file")
	}
	if version := int(data[len(metaMagic)]); version > NoteVersion && !onlyVersionDamaged(data) {
		return nil, level.NewerFormat("the file "+metaFile, version, NoteVersion)
	} else if version != NoteVersion {
		return nil, errors.New("wrong version")
	}
	body, sum := data[:len(data)-4], binary.LittleEndian.Uint32(data[len(data)-4:])
	if crc32.Checksum(body, castagnoli) != sum {
		return nil, errors.New("wrong checksum")
	}
	u := func(i int) uint64 { return binary.LittleEndian.Uint64(body[len(metaMagic)+1+8*i:]) }
	if u(0) != group {
		return nil, fmt.Errorf("it belongs to group %d, not to group %d", u(0), group)
	}
	configuration := body[metaHead:]
	if int(binary.LittleEndian.Uint32(body[metaHead-4:])) != len(configuration) {
		return nil, errors.New("wrong length")
	}
	return &snapshotMeta{index: u(1), term: u(2), flushed: u(3), generation: u(4),
		configurationIndex: u(5), configuration: configuration}, nil
}

// onlyVersionDamaged reports whether the checksum of a file would match with this release's version.
func onlyVersionDamaged(data []byte) bool {
	repaired := slices.Clone(data[:len(data)-4])
	repaired[len(metaMagic)] = NoteVersion
	return crc32.Checksum(repaired, castagnoli) == binary.LittleEndian.Uint32(data[len(repaired):])
}

// raftMeta returns the metadata as raft expects it.
func (m *snapshotMeta) raftMeta(id string) *raft.SnapshotMeta {
	return &raft.SnapshotMeta{
		Version: raft.SnapshotVersionMax, ID: id, Index: m.index, Term: m.term,
		Configuration: raft.DecodeConfiguration(m.configuration), ConfigurationIndex: m.configurationIndex,
	}
}
