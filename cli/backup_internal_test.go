package cli

import (
	"testing"
	"time"

	"github.com/quorate/quorate/backup"
)

func TestLifetime(t *testing.T) {
	for text, want := range map[string]string{"7d": "7d", "48h": "2d", "90m": "1h30m0s", "0d": "0d"} {
		var l lifetime
		if err := l.Set(text); err != nil || l.String() != want {
			t.Errorf("%s: %s, %v", text, l.String(), err)
		}
	}
	for _, text := range []string{"", "7", "d", "-1h", "-1d"} {
		if err := new(lifetime).Set(text); err == nil {
			t.Errorf("%q is accepted", text)
		}
	}
}

// The entry that finishes an upgrade is listed, since the state before it is the way back.
func TestDescribeEntry_RaisesTheLevel(t *testing.T) {
	got := describeEntry(nil, backup.Entry{Index: 7, Time: time.Unix(0, 0).UTC(), Level: 2})
	if want := "7  1970-01-01T00:00:00.000000Z  finish the upgrade to level 2"; got != want {
		t.Errorf("%q; want %q", got, want)
	}
}
