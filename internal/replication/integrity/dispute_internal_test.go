package integrity

import (
	"reflect"
	"testing"

	"github.com/quorate/quorate/internal/replication/transport"
)

// The operator has written the listed rows, and others still differ. Writes continue during the comparison that finds them.
func TestRecord_AddComparison_ListsTheRowsThatStillDiffer(t *testing.T) {
	parties := []transport.NodeID{"a", "b"}
	written := Difference{Table: "kv", Parties: parties, Index: 10}
	for i := range keysMax {
		written.Keys = append(written.Keys, []byte{byte(i)})
	}
	found := Difference{Table: "kv", Parties: parties, Index: 25, Keys: [][]byte{{keysMax}}}
	var r Record
	r.addDispute(written, "a")
	r.addDispute(found, "a") // the report of the slice precedes that of the comparison
	r.addComparison(&Comparison{Since: 20, Index: 30, Members: parties, Decided: true, Intact: true, Differences: []Difference{found}}, "a", 1)
	if !reflect.DeepEqual(r.Disputes, []Difference{found}) {
		t.Errorf("the disputes are %v, want %v", r.Disputes, found)
	}
}
