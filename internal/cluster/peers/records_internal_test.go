package peers

import (
	"encoding/json"
	"slices"
	"testing"

	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/transport"
)

func someRecords() (records []memberRecord) {
	for _, peer := range []string{"a:1", "b:2"} {
		id := transport.NewNodeID()
		profile := peerinfo.Profile{Node: id, Start: 3, Name: "<é>", Peer: peer, Addrs: `{"x":"y"}`}
		records = append(records, memberRecord{Node: id, Profile: profile, Start: 3, ID: transport.NewStartID(), Index: 17})
	}
	return records
}

func TestMembersFile_NoFlippedBitChangesARecord(t *testing.T) {
	want := someRecords()
	data, err := encodeMembers(want)
	if got, failure := decodeMembers(data); err != nil || failure != nil || !slices.Equal(got, want) {
		t.Fatalf("the records are %+v (%v, %v)", got, err, failure)
	}
	for bit := range 8 * len(data) {
		damaged := slices.Clone(data)
		damaged[bit/8] ^= 1 << (bit % 8)
		got, err := decodeMembers(damaged)
		if err == nil && len(got) != len(want) || slices.ContainsFunc(got, func(a memberRecord) bool { return !slices.Contains(want, a) }) {
			t.Fatalf("the records are %+v (%v) in %s", got, err, damaged)
		}
	}
}

func TestMembersFile_RecordsWithoutChecksumsAreRead(t *testing.T) {
	want := someRecords()
	data, _ := json.MarshalIndent(want, "", "  ")
	if got, err := decodeMembers(data); err != nil || !slices.Equal(got, want) {
		t.Errorf("the records are %+v (%v)", got, err)
	}
}
