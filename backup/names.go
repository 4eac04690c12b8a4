package backup

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// A location holds five kinds of files for a service. Other files are never touched.
//
//	SERVICE-INDEX-TIME.qbk            a backup; its header names its cluster
//	SERVICE-FIRST-LAST-CLUSTER.qlog   a segment of the archived log
//	SERVICE-history-CLUSTER.json      the record of a history; release v0.2.0 writes none
//	SERVICE.history-CLUSTER-N.json    a newer copy of a record that could not be replaced
//	NAME.damaged-upload               a marker: the backup or segment NAME is a damaged upload

const (
	backupSuffix  = ".qbk"
	segmentSuffix = ".qlog"
	recordSuffix  = ".json"
	markerSuffix  = ".damaged-upload" // a person may rename a file to NAME.damaged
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

// recordCopy is the name of a copy of a record. The number rises with each copy, and is at least its Unix time in
// microseconds. The name counts down, so that a sorted listing begins with the newest copy.
type recordCopy struct {
	service, cluster string
	number           int64
}

// copyPrefix has a dot, which keeps the many copies out of the listings of the other files.
func copyPrefix(service string) string { return service + ".history-" }

// String returns the name.
func (c recordCopy) String() string {
	return fmt.Sprintf("%s%s-%019d%s", copyPrefix(c.service), c.cluster, math.MaxInt64-c.number, recordSuffix)
}

func parseRecordCopy(service, name string) (c recordCopy, ok bool) {
	cluster, digits, _ := strings.Cut(strings.TrimSuffix(strings.TrimPrefix(name, copyPrefix(service)), recordSuffix), "-")
	countdown, _ := strconv.ParseInt(digits, 10, 64)
	c = recordCopy{service, cluster, math.MaxInt64 - countdown}
	return c, c.String() == name && isClusterID(cluster) && countdown > 0
}

// isClusterID reports whether text can be the id of a cluster, or its beginning. It excludes the copies that file
// managers name "… copy.qlog".
func isClusterID(text string) bool { return text != "" && strings.Trim(text, "0123456789abcdef") == "" }
