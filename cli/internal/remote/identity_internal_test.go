package remote

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/resp"
)

func TestKnownCluster_Admit_FollowsOnlyRecoveries(t *testing.T) {
	for answer, want := range map[string]bool{
		"own a:1":                     true,
		"other a:1":                   false,
		"recovered own":               true, // a recovery by release v0.2.0 has recorded no ancestors
		"recovered own :ancestor=own": true,
		"restored :ancestor=own":      false,
		"restored own :ancestor=own :ancestor=recovered": false,
	} {
		var fields []resp.Value
		for field := range strings.FieldsSeq(answer) {
			fields = append(fields, resp.BulkValue(field))
		}
		if err := (&knownCluster{id: "own"}).admit("a:1", fields); (err == nil) != want {
			t.Errorf("%s: %v", answer, err)
		}
	}
}
