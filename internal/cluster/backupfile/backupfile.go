// Package backupfile writes, verifies and restores one backup, and converts it to and from rows of JSON. Package backup decides
// when backups are made and where they are stored.
//
// Most of its tests need whole nodes, and are in node/backup*_test.go and node/restore*_test.go:
//
//	go test ./node -run 'Backup_|Restore|TestExportRows_'
package backupfile

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/storage"
)

// A backup is a header and the snapshot that nodes send each other, with nothing after it:
//
//	┌──────────────────────┬────────────┬──────┬───────┐
//	│ "QBACKUP" u8 version │ length u32 │ JSON │ crc32 │   header
//	├──────────────────────┴────────────┴──────┴───────┤
//	│ snapshot; see internal/storage/snapshot.go       │
//	└──────────────────────────────────────────────────┘
//
// The JSON is a Header, for people and scripts that look at the beginning of a file. Every byte is
// covered by a checksum. The version is the level of the state.
//
// Stored(v0.6.0): a backup may have a lower version than its cluster had, also in the header of its snapshot, and the true
// level as "level" in the JSON. That level is at most level.WrittenMin, which every restored cluster gets, so it is not read.

const (
	backupMagic = "QBACKUP"
	// backupHeaderMax bounds the JSON. It takes less than 1 KiB.
	backupHeaderMax = 64 << 10
)

// Info is the stored form of node.BackupInfo, which documents the fields.
type Info struct {
	Service     string    `json:"service"`
	Cluster     string    `json:"cluster"`
	MadeAt      time.Time `json:"made_at"`
	Version     string    `json:"version,omitempty"`
	Index       uint64    `json:"index"`
	Revision    uint64    `json:"revision"`
	LastWrite   time.Time `json:"last_write,omitzero"`
	Keys        uint64    `json:"keys,omitempty"`
	ContentHash string    `json:"content_hash,omitempty"`
	Expired     uint64    `json:"-"`
	Users       int       `json:"-"`
	Duplicates  uint64    `json:"-"`
}

// Header is the header of a backup. Keys and ContentHash are known only at the end, and empty.
type Header struct {
	Info
	// Lineage lists the cluster's ancestors.
	Lineage []datadir.Ancestor `json:"lineage,omitempty"`
	// WallOffset is the offset of the voters' wall clocks if the clock of the state was ahead of them, and otherwise 0.
	WallOffset logtime.Offset `json:"wall_offset,omitempty"`
}

// reflect sets what describes the position of a state.
func (i *Info) reflect(state storage.Meta) {
	i.Index, i.Revision, i.LastWrite = state.Index, state.Revision, state.Clock.Time.Date(state.Clock.Offset)
}

func (h Header) encode(version int) ([]byte, error) {
	text, err := json.Marshal(h)
	head := append([]byte(backupMagic), byte(version))
	head = append(binary.LittleEndian.AppendUint32(head, uint32(len(text))), text...)
	return binary.LittleEndian.AppendUint32(head, crc32.Checksum(head, castagnoli)), err
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// ReadHeader reads the header of a backup.
func ReadHeader(r io.Reader) (h Header, err error) {
	head := make([]byte, len(backupMagic)+1+4)
	_, err = io.ReadFull(r, head)
	if err != nil && err != io.EOF && err != io.ErrUnexpectedEOF {
		return h, err
	}
	if err != nil || string(head[:len(backupMagic)]) != backupMagic {
		return h, errors.New("this is not a backup")
	}
	if version := int(head[len(backupMagic)]); version > level.Max {
		return h, level.Unsupported("the backup", version, level.Max, "")
	}
	length := binary.LittleEndian.Uint32(head[len(backupMagic)+1:])
	if length > backupHeaderMax {
		return h, errors.New("the header is damaged")
	}
	rest := make([]byte, length+4)
	if _, err := io.ReadFull(r, rest); err != nil {
		return h, fmt.Errorf("the backup is incomplete: %w", err)
	}
	text := rest[:length]
	if crc32.Update(crc32.Checksum(head, castagnoli), castagnoli, text) != binary.LittleEndian.Uint32(rest[length:]) {
		return h, errors.New("the header is damaged")
	}
	return h, json.Unmarshal(text, &h)
}

// ReadClock reads the log time of the state that follows a header.
func ReadClock(r io.Reader) (logtime.State, error) {
	state, err := storage.ReadMeta(datadir.Group, r)
	return state.Clock, err
}

// Write writes the backup of a snapshot. It adds the position of the snapshot to the header.
func Write(ctx context.Context, w io.Writer, header Header, snapshot *storage.Snapshot) error {
	header.reflect(snapshot.Meta())
	encoded, err := header.encode(snapshot.Meta().Level())
	if err != nil {
		return err
	}
	if _, err := w.Write(encoded); err != nil {
		return err
	}
	_, err = io.Copy(w, &pausingReader{ctx, snapshot})
	return err
}

// Verify reads a backup to its end and describes it. Its error says what has happened to a damaged file, if the bytes tell.
func Verify(r io.Reader) (Info, error) {
	source := &backupSource{backup: r}
	info, err := verifyContents(source)
	if err == nil || source.err != nil || errors.Is(err, level.ErrNewer) {
		return info, err
	}
	if damage := source.damage(); damage != "" {
		err = fmt.Errorf("%w; %s", err, damage)
	}
	return info, err
}

func verifyContents(r io.Reader) (Info, error) {
	h, err := ReadHeader(r)
	if err != nil {
		return Info{}, err
	}
	contents, err := storage.Verify(datadir.Group, r)
	if errors.Is(err, level.ErrNewer) {
		return Info{}, err
	}
	if errors.Is(err, io.ErrUnexpectedEOF) {
		err = errors.New("its end is missing")
	}
	if err != nil {
		return Info{}, fmt.Errorf("the backup is damaged: %w", err)
	}
	h.Keys, h.ContentHash = contents.Keys, fmt.Sprintf("%016x", contents.Hash)
	return h.Info, nil
}
