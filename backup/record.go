package backup

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"hash/crc32"
	"io"
	"slices"
	"time"

	"github.com/quorate/quorate/internal/base/level"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/node"
)

// The file of a record is JSON. The checksum is over the value of "history", without white space.
//
//	{"version": 1, "crc32c": 1234, "history": {…}}

const (
	recordVersion = 1
	// recordBytesMax bounds what is read. A lineage takes 3 KiB, and each replaced history 100 bytes.
	recordBytesMax = 1 << 20
	// checkpointsMax bounds record.Checkpoints and record.ClockSteps, at 100 bytes each. Without the oldest checkpoint, only
	// the quiet time before a gap is lost.
	checkpointsMax = 256
)

// record is what a cluster says about itself in a location. The member on duty rewrites it as a heartbeat.
type record struct {
	Cluster string          `json:"cluster"`
	Lineage []node.Ancestor `json:"lineage,omitempty"`
	// State is Waiting, Refused, or Current once the cluster may write backups. Only another record says that a
	// history is Replaced.
	State State `json:"state"`
	// Arrived is the time at which the cluster first read the location, and Start the time of its admission.
	Arrived time.Time `json:"arrived,omitzero"`
	Start   time.Time `json:"start,omitzero"`
	// Alive is the time of the last heartbeat, Term the term of raft then, and IntervalMS the time until the next.
	Alive      time.Time `json:"alive"`
	Term       uint64    `json:"term"`
	IntervalMS int64     `json:"interval_ms"`
	// Stopped is true if the last leader stopped cleanly, after it had archived the log up to the last checkpoint.
	Stopped bool `json:"stopped,omitempty"`
	// Checkpoints has the newest checkpoint last, after one for each gap in the archived log.
	Checkpoints []checkpoint `json:"checkpoints,omitempty"`
	// ClockSteps has pairs of checkpoints, from before and after each step of the wall clocks, oldest first.
	// Releases up to v0.4.0 omit it.
	ClockSteps []checkpoint `json:"clock_steps,omitempty"`
	// Verified is the name of the newest backup that was read back.
	Verified string `json:"verified,omitempty"`
	// Found has the current histories as the cluster first found them. It is empty once the cluster has a backup.
	Found map[string]mark `json:"found,omitempty"`
	// Replaces has the histories that the cluster has taken over from, as they ended.
	Replaces map[string]mark `json:"replaces,omitempty"`
	// Holds has the damage for which retention keeps older files, by the id of the member.
	Holds map[string]hold `json:"holds,omitempty"`
	// Suspect has the ranges of log entries whose backups may have wrong contents. It outlasts the holds. Releases up to v0.4.0 omit it.
	Suspect [][2]uint64 `json:"suspect,omitempty"`
	// BackupDue is when wrong contents of a member, or a segment beyond repair, have last become known. A backup from before must
	// not stay the newest.
	BackupDue time.Time `json:"backup_due,omitzero"`
	// Lost is the last backup that has vanished from the location. Releases up to v0.7.0 omit it.
	Lost loss `json:"lost,omitzero"`
	// Supersedes is set only in a stored copy. It is the CRC-32C of the file that could not be replaced.
	Supersedes uint32 `json:"supersedes,omitempty"`
}

// checkpoint says that no write after the log entry Index was acknowledged before Time.
type checkpoint struct {
	Index uint64    `json:"index"`
	Time  time.Time `json:"time"`
	// Offset is that of the voters' wall clocks then; 0 if it is unknown. Releases up to v0.4.0 omit it.
	Offset logtime.Offset `json:"offset,omitempty"`
}

// clock returns the log time and the offset of the wall clocks at a checkpoint, or the zero value.
func (c checkpoint) clock() logtime.State {
	if c.Offset == 0 {
		return logtime.State{}
	}
	return logtime.State{Time: logtime.Time(c.Time.UnixNano() - int64(c.Offset)), Offset: c.Offset}
}

// dropCheckpointsBefore drops the checkpoints that the entries from an index on do not need.
func (r *record) dropCheckpointsBefore(index uint64) {
	r.Checkpoints = slices.DeleteFunc(r.Checkpoints, func(c checkpoint) bool { return c.Index < index })
	for len(r.ClockSteps) >= 4 && r.ClockSteps[3].Index < index { // the last step before the entry is still in force
		r.ClockSteps = r.ClockSteps[2:]
	}
}

// checkpoint returns the newest checkpoint, or the zero value.
func (r *record) checkpoint() checkpoint {
	if r == nil || len(r.Checkpoints) == 0 {
		return checkpoint{}
	}
	return r.Checkpoints[len(r.Checkpoints)-1]
}

// clockSteps returns ClockSteps, also of a nil record.
func (r *record) clockSteps() []checkpoint {
	if r == nil {
		return nil
	}
	return r.ClockSteps
}

// mark is how far a history had come. Comparing marks shows whether it ran in between, and compares no clocks.
type mark struct {
	Alive time.Time `json:"alive,omitzero"` // zero without a record
	Index uint64    `json:"index"`
}

type recordFile struct {
	Version  int             `json:"version"`
	Checksum uint32          `json:"crc32c"`
	History  json.RawMessage `json:"history"`
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

func (r *record) encode() ([]byte, error) {
	history, err := json.Marshal(r)
	if err != nil {
		return nil, err
	}
	text, err := json.MarshalIndent(recordFile{recordVersion, crc32.Checksum(history, castagnoli), history}, "", "  ")
	return append(text, '\n'), err
}

func decodeRecord(text []byte) (*record, error) {
	var file recordFile
	if err := json.Unmarshal(text, &file); err != nil {
		return nil, errors.New("this is not the record of a history, in JSON and UTF-8")
	}
	if file.Version > recordVersion {
		return nil, level.NewerFormat("the record of a history", file.Version, recordVersion)
	}
	var history bytes.Buffer
	if err := json.Compact(&history, file.History); err != nil || crc32.Checksum(history.Bytes(), castagnoli) != file.Checksum {
		return nil, errors.New("the record of the history is damaged, or was edited")
	}
	r := new(record)
	if err := json.Unmarshal(file.History, r); err != nil {
		return nil, err
	}
	if len(r.ClockSteps)%2 != 0 {
		return nil, errors.New("the record of the history has half a step of the clocks")
	}
	return r, nil
}

func writeRecord(ctx context.Context, store Store, name string, r *record) error {
	text, err := r.encode()
	if err != nil {
		return err
	}
	return store.Put(ctx, name, func(w io.Writer) error {
		_, err := w.Write(text)
		return err
	})
}

// readRecord returns the record in a file, and the checksum of that file even if it is damaged.
func readRecord(ctx context.Context, store Store, name, cluster string) (r *record, checksum uint32, err error) {
	err = read(ctx, store, name, func(file io.Reader) error {
		text, err := io.ReadAll(io.LimitReader(file, recordBytesMax))
		if err != nil {
			return err
		}
		checksum = crc32.Checksum(text, castagnoli)
		r, err = decodeRecord(text)
		if err == nil && r.Cluster != cluster {
			return errors.New("this is the record of another history")
		}
		return err
	})
	if err != nil {
		return nil, checksum, err
	}
	return r, checksum, nil
}
