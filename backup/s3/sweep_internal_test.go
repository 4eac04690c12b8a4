//go:build long

package s3

import (
	"io"
	"maps"
	"slices"
	"testing"
	"time"
)

const (
	backupName  = "kv-00000000000000000007-20261221T190000Z.qbk"
	segmentName = "kv-00000000000000000007-00000000000000000009-0123abcd.qlog"
)

func TestPut_AbortsAbandonedUploads(t *testing.T) {
	for denied, want := range map[string][]string{
		"":        {"below", "elsewhere", "foreign", "new", "running"},
		"parts":   {"below", "elsewhere", "foreign", "killed", "new", "running"},
		"times":   {"below", "elsewhere", "foreign", "killed", "new", "running"},
		"uploads": {"ancient", "below", "elsewhere", "foreign", "killed", "new", "running"},
	} {
		withMock(t, func(t *testing.T, m *mock) {
			now := time.Now()
			hour, week := now.Add(-time.Hour), now.AddDate(0, 0, -7)
			m.uploads = map[string]*mockUpload{
				"killed":    {key: "p/" + backupName, begun: hour, active: hour},
				"ancient":   {key: "p/" + segmentName, begun: week},
				"running":   {key: "p/" + backupName, begun: hour, active: now.Add(-time.Minute)},
				"new":       {key: "p/" + backupName, begun: now.Add(-time.Minute)},
				"foreign":   {key: "p/state.qbk", begun: week},
				"below":     {key: "p/q/" + backupName, begun: week},
				"elsewhere": {key: "p2/" + backupName, begun: week},
			}
			m.fail(denied, always, refuse(403, "AccessDenied"))
			if denied == "times" {
				m.fail("parts", always, reply("<ListPartsResult><Part/></ListPartsResult>"))
			}
			s := m.store()
			for range 3 {
				must(t, put(t.Context(), s, "heartbeat", nil))
			}
			if got := slices.Sorted(maps.Keys(m.uploads)); !slices.Equal(got, want) || m.count("uploads") != 1 {
				t.Errorf("without the right for %q, %d sweeps left the uploads %v; want %v", denied, m.count("uploads"), got, want)
			}
			time.Sleep(abandonedAfter)
			must(t, put(t.Context(), s, "heartbeat", nil))
			if denied == "" && len(m.uploads) != 3 {
				t.Errorf("the second sweep left the uploads %v", slices.Sorted(maps.Keys(m.uploads)))
			}
		})
	}
}

func TestPut_SweepSparesOwnUploadAndEnds(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		s := m.store()
		must(t, s.Put(t.Context(), backupName, func(w io.Writer) error {
			w.Write(twoParts)
			time.Sleep(2 * maxUploadAge)
			return put(t.Context(), s, "heartbeat", nil)
		}))
		time.Sleep(abandonedAfter)
		m.fail("uploads", always, hang)
		start := time.Now()
		must(t, put(t.Context(), s, "heartbeat", nil))
		if took := time.Since(start); took != sweepLimit {
			t.Errorf("a sweep that hangs took %v", took)
		}
	})
}
