package schema

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// Failure is the result of a rehearsal that has failed. The leader stores it while no running voter has the older
// release, so that every node can show it and can repair the rows.
type Failure struct {
	// Term is the only term in which the failure is valid. A later leader may have written any rows.
	Term uint64 `json:"term"`
	// Release is the Digest of the release that was rehearsed.
	Release []byte      `json:"release"`
	Rows    []FailedRow `json:"rows"`
	// Complete means that the migrations succeed for all other rows, and Hung that a function has not returned.
	Complete bool `json:"complete,omitempty"`
	Hung     bool `json:"hung,omitempty"`
}

// FailedRow is a row that cannot be migrated.
type FailedRow struct {
	// Key is the key in the state. Reason names the row and its table.
	Key    []byte `json:"key"`
	Reason string `json:"reason"`
}

// Digest identifies the tables of a release.
func Digest(release *shape.Schema) []byte {
	sum := sha256.Sum256(encode(release.Tables))
	return sum[:]
}

// Err returns an error that names the failed rows, or nil.
func (f *Failure) Err() error {
	if len(f.Rows) == 0 {
		return nil
	}
	var reasons []string
	for _, row := range f.Rows {
		reasons = append(reasons, row.Reason)
	}
	if !f.Complete {
		reasons = append(reasons, "further rows may fail")
	}
	return fmt.Errorf("the rehearsal of the migrations has failed, and has changed nothing: %s", strings.Join(slices.Compact(reasons), "; "))
}

// Equal reports whether two failures are stored alike. Either may be nil.
func (f *Failure) Equal(other *Failure) bool { return bytes.Equal(encode(f), encode(other)) }

// Lists reports whether a row has failed.
func (f *Failure) Lists(rowKey []byte) bool {
	return slices.ContainsFunc(f.Rows, func(row FailedRow) bool { return bytes.Equal(row.Key, rowKey) })
}

// Remaining returns the failed rows that have not been deleted.
func (f *Failure) Remaining(state index.Reader) []FailedRow {
	return slices.DeleteFunc(slices.Clone(f.Rows), func(row FailedRow) bool {
		_, found := state.Get(row.Key)
		return !found
	})
}

// ReasonFor returns the reason of the first failed row of a table, or "". f may be nil.
func (f *Failure) ReasonFor(table string) string {
	if f == nil {
		return ""
	}
	for _, row := range f.Rows {
		if bytes.HasPrefix(row.Key, []byte(table+"\x00")) {
			return row.Reason
		}
	}
	return ""
}

// LoadFailure returns the failure that was stored in a term, or nil.
func LoadFailure(state index.Reader, term uint64) *Failure {
	stored, found := state.Get([]byte(failureKey))
	f := new(Failure)
	if !found || json.Unmarshal(stored, f) != nil || f.Term != term {
		return nil
	}
	return f
}

// StoreFailure replaces the stored failure, or deletes it if f is nil. It reports whether that has changed the state.
func StoreFailure(state index.State, f *Failure) (changed bool) {
	if f == nil {
		return remove(state, failureKey)
	}
	return store(state, failureKey, encode(f))
}
