package entry

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"io"

	"github.com/quorate/quorate/internal/base/level"
)

// The archived log is the committed log entries beside the backups of a cluster, one record for each
// index, also for entries that raft made for itself and that have no data:
//
//	┌────────────┬───────────┬──────────┬────────────┬──────┬────────────┐
//	│ version u8 │ index u64 │ term u64 │ length u32 │ data │ CRC32C u32 │
//	└────────────┴───────────┴──────────┴────────────┴──────┴────────────┘
//
// Numbers are little-endian, and the checksum is over everything before it. A file holds records with
// consecutive indexes, and nothing else. So files can be joined, and cut after any record.

const (
	// ArchiveVersion is the version of the format above.
	ArchiveVersion      = 1
	archivedHeaderBytes = 1 + 8 + 8 + 4
)

// Archived is a record of the archived log.
type Archived struct {
	Index, Term uint64
	Data        []byte // a log entry; empty for one that raft made for itself
}

// Append appends the encoded record to dst.
func (a Archived) Append(dst []byte) []byte {
	from := len(dst)
	dst = binary.LittleEndian.AppendUint64(append(dst, ArchiveVersion), a.Index)
	dst = binary.LittleEndian.AppendUint64(dst, a.Term)
	dst = append(binary.LittleEndian.AppendUint32(dst, uint32(len(a.Data))), a.Data...)
	return binary.LittleEndian.AppendUint32(dst, checksum(dst[from:]))
}

// ReadArchived reads the next record. After the last one it returns io.EOF.
func ReadArchived(r io.Reader) (a Archived, err error) {
	var head [archivedHeaderBytes]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return a, err
	}
	length := binary.LittleEndian.Uint32(head[17:])
	// Any byte may follow a backup, but index and term of a record are far below 2^56.
	if head[0] > ArchiveVersion && head[8] == 0 && head[16] == 0 {
		return a, level.NewerFormat("the archived log", int(head[0]), ArchiveVersion)
	}
	if head[0] != ArchiveVersion || length > BytesMax {
		return a, errors.New("this is not an archived log, or it is damaged")
	}
	rest := make([]byte, length+4)
	if _, err := io.ReadFull(r, rest); err == io.EOF {
		return a, io.ErrUnexpectedEOF
	} else if err != nil {
		return a, err
	}
	a = Archived{binary.LittleEndian.Uint64(head[1:]), binary.LittleEndian.Uint64(head[9:]), rest[:length]}
	if crc32.Update(checksum(head[:]), castagnoli, a.Data) != binary.LittleEndian.Uint32(rest[length:]) {
		return a, errors.New("the archived log is damaged")
	}
	return a, nil
}
