package backupfile

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/calls/extension"
	"github.com/quorate/quorate/internal/redis/multidb"
	"github.com/quorate/quorate/internal/storage"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/schema"
)

// The backup command verifies what it receives, and may be older than the node. A state of level 2 that uses no
// feature of that level is also a valid state of level 1, so an older caller gets it in the format of level 1. A
// cluster is at level 3 only in order to use its feature, so that state has no older format.

// This fails to compile at level 4, which backupLevel does not know.
const _ = uint(3 - level.Max)

// backupLevel returns the level in whose format the caller of Write gets a state.
func backupLevel(ctx context.Context, state *storage.View, service *quorate.Service, log *slog.Logger) (int, error) {
	own, reader := state.Meta().Level(), level.OfReader(ctx)
	if own <= max(reader, level.First) {
		return own, nil
	}
	if own == level.LargeRows && reader == level.Undeclared {
		return own, nil // an older command names the format that it cannot read
	}
	if own == level.LargeRows {
		return 0, errOlderCaller(reader, own, "a raised size limit")
	}
	found, err := findLevel2(ctx, service, state)
	if err = errors.Join(err, state.Err()); err != nil {
		return 0, err
	}
	if found == "" {
		log.Info("sending a backup of format 1 to a caller that may be older; restore it with this release to keep the cluster level")
		return level.First, nil
	}
	if reader != level.Undeclared {
		return 0, errOlderCaller(reader, own, found)
	}
	// A refusal would also stop the backup command of v0.3.0.
	log.Warn("sending a backup of format 2; if the caller is the backup command of Quorate v0.2.0, it will fail: upgrade it to v0.3.0 or later",
		"reason", "the state has "+found)
	return own, nil
}

func errOlderCaller(reader, own int, feature string) error {
	return quorate.Errorf(quorate.CodeFailed, "the caller reads backups up to cluster level %d, but the state has %s: upgrade the caller to %s",
		reader, feature, level.Needs(own, ""))
}

// findLevel2 describes the first data in a state that needs cluster level 2, or returns "" if there is none.
func findLevel2(ctx context.Context, service *quorate.Service, state *storage.View) (string, error) {
	recorded, err := schema.Load(state)
	if err != nil {
		return "an unreadable record of shapes", nil // such a state still needs its backup
	}
	for _, name := range slices.Sorted(maps.Keys(recorded.Tables)) {
		if table := recorded.Tables[name]; !table.Gone && (table.Version > 1 || table.Retired) {
			return fmt.Sprintf("the migrated table %q", name), nil
		}
	}
	for database := 1; database < multidb.DatabasesOf(service); database++ {
		if !(index.ID{Table: acl.KeyTableOf(database)}).TableIsEmpty(state) {
			return fmt.Sprintf("keys in database %d", database), nil
		}
	}
	for _, collector := range extension.Collectors(service) {
		if found, err := hasStream(ctx, collector, state); found || err != nil {
			return "a stream", err
		}
	}
	return "", nil
}

// hasStream reports whether a key of database 0 holds a stream. Streams have no index, so it may read all keys. It
// pauses as the backup does.
func hasStream(ctx context.Context, collector extension.Collector, state *storage.View) (bool, error) {
	began := time.Now()
	for _, row := range state.Scan([]byte(acl.KeyTable+"\x00"), []byte(acl.KeyTable+"\x01")) {
		if ctx.Err() != nil {
			break
		}
		if collector.IsStream(row) {
			return true, nil
		}
		if pauseAfterWork(began) {
			began = time.Now()
		}
	}
	return false, ctx.Err()
}
