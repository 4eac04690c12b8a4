package backup

import (
	"testing"
	"time"
)

// Files of other services and of people are not taken for ours, so they are never deleted.
func TestNames(t *testing.T) {
	b := backupName{"kv", 1 << 40, time.Date(2026, 12, 21, 19, 0, 0, 0, time.UTC)}
	s := segment{"kv", 5, 9, "cc"}
	if got, ok := parseBackupName("kv", "kv-00000001099511627776-20261221T190000Z.qbk"); !ok || got != b {
		t.Errorf("the backup is read as %v, %t", got, ok)
	}
	if got, ok := parseSegment("kv", "kv-00000000000000000005-00000000000000000009-cc.qlog"); !ok || got != s {
		t.Errorf("the segment is read as %v, %t", got, ok)
	}
	if got, ok := parseRecordName("kv", "kv-history-cc.json"); !ok || got != "cc" {
		t.Errorf("the record is read as %v, %t", got, ok)
	}
	for _, name := range []string{
		"", "notes", "kv-7.qbk", "kv-x-20261221T190000Z.qbk", "kv-1-2-3.qlog", "kv-history-.json", "kv-history-cc (1).json",
		b.String() + ".part-1", s.String() + ".part-1", segment{"kv", 5, 9, "cc copy"}.String(),
		backupName{"kv-test", 5, b.made}.String(), segment{"kv-test", 1, 2, "cc"}.String(), recordName("kv-history", "cc"),
	} {
		_, isBackup := parseBackupName("kv", name)
		_, isSegment := parseSegment("kv", name)
		_, isRecord := parseRecordName("kv", name)
		if isBackup || isSegment || isRecord {
			t.Errorf("%q is taken for a file of the service kv", name)
		}
	}
}
