package backup

import (
	"context"
	"errors"
	"io/fs"
	"slices"
	"strings"
)

// Stored(v0.6.0): in a store that replaces nothing, that release keeps the record of a cluster under a provisional name
// until the cluster is admitted. Such a record counts until there is one under the usual name.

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
