package datadir

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"github.com/quorate/quorate/internal/cluster/fatal"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/text/shellword"
)

// Stored(v0.1.0): this file handles the data directories of that release, before and after their migration.

// ErrUnmigrated is wrapped by the errors that advise the command migrate.
var ErrUnmigrated = errors.New("it was written by Quorate release v0.1.0")

// checkMigrated returns an error for the node.json of a directory that package migrate has to convert
// first, or has not finished converting. That of release v0.1.0 has version 1 too, but neither starts nor
// a checksum.
func checkMigrated(dir string, data []byte) error {
	var found struct {
		Version   int
		Node      string
		Starts    json.RawMessage
		Checksum  json.RawMessage
		Migrating bool
	}
	switch {
	case json.Unmarshal(data, &found) != nil, found.Node == "", found.Starts != nil, found.Checksum != nil:
		return nil
	case found.Migrating:
		return fatal.Permanent(fmt.Errorf("%w, and its migration was interrupted; finish it with: %s", ErrUnmigrated, migrateCommand(dir)))
	case found.Version == 1:
		return fatal.Permanent(fmt.Errorf("%w; stop all nodes of the cluster, and convert the directory of each with: %s", ErrUnmigrated, migrateCommand(dir)))
	}
	return nil
}

// migrateCommand returns the command that converts a directory, and the function for programs without that command.
func migrateCommand(dir string) string {
	program := "quorate"
	if len(os.Args) > 0 {
		program = filepath.Base(os.Args[0])
	}
	return shellword.Or(program, "PROGRAM") + " migrate --data-dir " + shellword.Or(dir, "DIR") + " (in Go: migrate.Directory)"
}

// StateChoice is the part of a member in the choice of a state after a migration from v0.1.0; see peers/stored_v010.go.
type StateChoice struct {
	// Term and Index are those of the last entry of its old log.
	Term  uint64 `json:"term"`
	Index uint64 `json:"index"`
	// Supports is empty until it supports a member.
	Supports transport.NodeID `json:"supports,omitempty"`
}

// Compare is above 0 if the old log of a member is newer than that of another member, and 0 unless both have one.
func (m *StateChoice) Compare(other *StateChoice) int {
	if m == nil || other == nil {
		return 0
	}
	return cmp.Or(cmp.Compare(m.Term, other.Term), cmp.Compare(m.Index, other.Index))
}
