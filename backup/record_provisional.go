package backup

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
)

// Legacy(v0.3.0): this file keeps a location usable for that release after a rollback.

// In a store that replaces nothing, release v0.3.0 sees only the first record of a cluster. If that record said Waiting or
// Refused, that release would make no backups after a rollback, and would restore the predecessor without a warning. So
// there, a cluster keeps its record under a provisional name until it is admitted.

const provisionalSuffix = ".provisional" + recordSuffix

func provisionalName(service, cluster string) string {
	return recordPrefix(service) + cluster + provisionalSuffix
}

// recordedClusters returns the clusters that have a record in a listing, under either name.
func recordedClusters(service string, objects []Object) (clusters []string) {
	for _, object := range objects {
		if cluster, ok := parseRecordName(service, strings.Replace(object.Name, provisionalSuffix, recordSuffix, 1)); ok {
			clusters = append(clusters, cluster)
		}
	}
	slices.Sort(clusters)
	return slices.Compact(clusters)
}

// readOriginal is readRecord for the record of a cluster, or else for its provisional record.
func readOriginal(ctx context.Context, store Store, service, cluster string) (*record, uint32, error) {
	r, checksum, err := readRecord(ctx, store, recordName(service, cluster), cluster)
	if errors.Is(err, fs.ErrNotExist) {
		return readRecord(ctx, store, provisionalName(service, cluster), cluster)
	}
	return r, checksum, err
}

// originalName returns the name under which the cluster stores a record. A store seems to replace nothing if it has
// copies, or a record that lacks the newest backup of its history.
func (d *duty) originalName(ctx context.Context, r *record) string {
	name := recordName(d.service, d.cluster)
	if r.State == Current || exists(ctx, d.store, name) {
		return name
	}
	isStale := func(h *history) bool {
		return h.established && h.record != nil && h.record.Verified != h.newest().name.String()
	}
	if copies, _ := listFirst(ctx, d.store, copyPrefix(d.service)); len(copies) > 0 || slices.ContainsFunc(d.catalog.histories, isStale) {
		return provisionalName(d.service, d.cluster)
	}
	return name
}
