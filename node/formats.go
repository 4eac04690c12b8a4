package node

import (
	"github.com/quorate/quorate/internal/codec"
	"github.com/quorate/quorate/internal/entry"
	"github.com/quorate/quorate/internal/raftgroup"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/transport"
)

// Formats returns the versions of the main formats that this program stores and sends, by name.
// docs/INSTALL.md says what each is, and what a difference between two releases means.
func Formats() map[string]int {
	return map[string]int{
		"archive":   entry.ArchiveVersion,
		"backup":    backupVersion,
		"directory": layoutVersion,
		"entry":     entry.Version,
		"peer":      transport.ProtocolVersion,
		"raft":      raftgroup.CodecVersion,
		"row":       codec.RowVersion,
		"snapshot":  storage.StreamVersion,
		"state":     storage.MetaVersion,
		"wal":       wal.FormatVersion,
	}
}
