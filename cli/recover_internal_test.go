package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

func TestDescribeLoss(t *testing.T) {
	complete := time.Date(2026, 12, 21, 14, 3, 52, 126e6, time.Local)
	for _, tt := range []struct {
		found node.Recovery
		want  string
	}{
		{node.Recovery{Complete: complete, Led: true}, "If the lost members stopped then, 0 acknowledged writes are lost"},
		{node.Recovery{Complete: complete, Contact: complete.Add(11 * time.Millisecond), AtRisk: 141}, "If the lost members stopped then, 0 to about 141 acknowledged writes are lost"},
		{node.Recovery{Complete: complete}, "cannot be known after a restart"},
		{node.Recovery{}, "not known"},
	} {
		got := describeLoss(tt.found)
		if !strings.Contains(got, tt.want) || !tt.found.Complete.IsZero() && !strings.Contains(got, "2026-12-21 14:03:52.126") {
			t.Errorf("%+v: %s", tt.found, got)
		}
	}
}
