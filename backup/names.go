package backup

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// A location holds three kinds of files for a service. Other files are never touched.
//
//	SERVICE-INDEX-TIME.qbk            a backup; its header names its cluster
//	SERVICE-FIRST-LAST-CLUSTER.qlog   a segment of the archived log
//	SERVICE-history-CLUSTER.json      the record of a history; release v0.2.0 writes none

const (
	backupSuffix  = ".qbk"
	segmentSuffix = ".qlog"
	recordSuffix  = ".json"
	nameTime      = "20060102T150405Z"
)

// backupName is the name of a scheduled backup. The backup reflects the log up to index at least, and all writes
// that were acknowledged before made.
type backupName struct {
	service string
	index   uint64
	made    time.Time
}

// String returns the name.
func (b backupName) String() string {
	return fmt.Sprintf("%s-%020d-%s%s", b.service, b.index, b.made.UTC().Format(nameTime), backupSuffix)
}

func parseBackupName(service, name string) (b backupName, ok bool) {
	index, made, _ := strings.Cut(strings.TrimPrefix(name, service+"-"), "-")
	// A part that cannot be parsed gives another name.
	b.service = service
	b.index, _ = strconv.ParseUint(index, 10, 64)
	b.made, _ = time.Parse(nameTime+backupSuffix, made)
	return b, b.String() == name
}

// segment is the name of a file with the log entries from first to last, compressed with zstd. Segments may overlap.
type segment struct {
	service     string
	first, last uint64
	cluster     string
}

// String returns the name.
func (s segment) String() string {
	return fmt.Sprintf("%s-%020d-%020d-%s%s", s.service, s.first, s.last, s.cluster, segmentSuffix)
}

func parseSegment(service, name string) (s segment, ok bool) {
	parts := strings.Split(strings.TrimSuffix(strings.TrimPrefix(name, service+"-"), segmentSuffix), "-")
	if len(parts) != 3 {
		return s, false
	}
	s = segment{service: service, cluster: parts[2]}
	s.first, _ = strconv.ParseUint(parts[0], 10, 64)
	s.last, _ = strconv.ParseUint(parts[1], 10, 64)
	return s, s.String() == name && isClusterID(s.cluster)
}

func recordPrefix(service string) string { return service + "-history-" }

func recordName(service, cluster string) string {
	return recordPrefix(service) + cluster + recordSuffix
}

func parseRecordName(service, name string) (cluster string, ok bool) {
	cluster = strings.TrimSuffix(strings.TrimPrefix(name, recordPrefix(service)), recordSuffix)
	return cluster, recordName(service, cluster) == name && isClusterID(cluster)
}

// isClusterID reports whether text can be the id of a cluster, or its beginning. It excludes the copies that file
// managers name "… copy.qlog".
func isClusterID(text string) bool { return text != "" && strings.Trim(text, "0123456789abcdef") == "" }
