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

// Legacy(v0.5.0): this file chooses a format that the backup command of that release, or of an earlier one, can read.

// The backup command verifies what it receives, and may be older than the node. A state that uses no feature of its level
// is also a valid state of a lower level, so an older caller gets it in the format of that level.
//
// The echoes of level 4 do not count as such a feature. Nearly every state has some, and a refusal would stop every older
// backup job. They cannot be made whole without the calls, so they stay in the backup. An older release that restores it
// stores them without reading them, and answers their retries with an unknown outcome: no call runs twice.

// This fails to compile at level 5, which backupLevel does not know.
const _ = uint(4 - level.Max)

// backupLevel returns the level in whose format the caller of Write gets a state.
func backupLevel(ctx context.Context, state *storage.View, service *quorate.Service, log *slog.Logger) (int, error) {
	own, reader := state.Meta().Level(), level.OfReader(ctx)
	if own <= max(reader, level.First) {
		return own, nil
	}
	if reader == level.LargeRows {
		return reader, nil
	}
	large, err := needsLargeRows(ctx, service, state)
	switch {
	case err != nil:
		return 0, err
	case large && reader == level.Undeclared:
		return level.LargeRows, nil // an older command names the format that it cannot read
	case large:
		return 0, errOlderCaller(reader, level.LargeRows, "a raised size limit")
	case reader == level.Usual:
		return reader, nil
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
		return 0, errOlderCaller(reader, level.Usual, found)
	}
	// A refusal would also stop the backup command of v0.3.0.
	log.Warn("sending a backup of format 2; if the caller is the backup command of Quorate v0.2.0, it will fail: upgrade it to v0.3.0 or later",
		"reason", "the state has "+found)
	return level.Usual, nil
}

func errOlderCaller(reader, needed int, feature string) error {
	return quorate.Errorf(quorate.CodeFailed, "the caller reads backups up to cluster level %d, but the state has %s: upgrade the caller to %s",
		reader, feature, level.Needs(needed, ""))
}

// needsLargeRows reports whether a state belongs to a cluster with a raised size limit. If the limit is not raised now, it may
// read all keys, because the limit may have been lowered again. It pauses as the backup does.
func needsLargeRows(ctx context.Context, service *quorate.Service, state *storage.View) (bool, error) {
	switch {
	case state.Meta().Level() < level.LargeRows:
		return false, nil
	case service.SizeLimit() > level.SizeLimitUsual:
		return true, nil
	}
	began := time.Now()
	for _, space := range []storage.Space{storage.Data, storage.Replies, storage.Sessions} {
		for _, value := range state.BeginRead().Scan(space, nil, nil).All() {
			if ctx.Err() != nil {
				return false, ctx.Err()
			}
			if len(value) > quorate.RowBytesMax {
				return true, nil
			}
			if pauseAfterWork(began) {
				began = time.Now()
			}
		}
	}
	return false, state.Err()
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
