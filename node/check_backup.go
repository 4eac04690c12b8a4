package node

import (
	"context"
	"io"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/replication/leaderjob"
	"github.com/quorate/quorate/internal/replication/localdata"
)

// CheckBackup returns an error unless a release of a service can run on the data in a backup, or on rows from ExportRows.
// It compares the shapes as Open does, and rehearses the migrations as a leader does. The error wraps ErrShape, or
// names the rows that cannot be migrated. CheckBackup also returns the number of rows that it has rehearsed.
//
// Only Dir, Log and CallTimeout of the configuration are used. The directory must be empty. It holds the whole state
// during the call, and can be deleted afterwards.
func CheckBackup(ctx context.Context, service *quorate.Service, config Config, backup io.Reader) (rows uint64, err error) {
	err = inNewDirectory(service, config, func(_ Config, dir *directory, data *localdata.Data) error {
		info, _, err := restoreState(dir, data, backup)
		if err != nil {
			return err
		}
		rows, err = leaderjob.RehearseRestored(ctx, data.Machine, data.Scratch(), config.CallTimeout)
		if info.Cluster == "" { // exported rows are converted as they are read
			rows = info.Keys
		}
		return err
	})
	return rows, err
}
