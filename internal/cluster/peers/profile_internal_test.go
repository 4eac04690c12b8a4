package peers

import (
	"encoding/json"
	"math"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate/internal/cluster/clusterpolicy"
	"github.com/quorate/quorate/internal/cluster/datadir"
	"github.com/quorate/quorate/internal/cluster/peerinfo"
	"github.com/quorate/quorate/internal/replication/membership"
	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

// A member of release v0.2.0 passes profiles on without Backups and Addrs.
func TestMemberRecords_Learn_KeepsNewerFields(t *testing.T) {
	records := &memberRecords{
		id: "self", members: make(map[transport.NodeID]*memberRecord), unsaved: make(chan struct{}, 1),
		current: func() []raftgroup.Member { return nil },
	}
	for i, step := range []struct {
		from          transport.NodeID
		start         uint64
		backups, want bool
	}{
		{from: "old", start: 1},
		{from: "new", start: 1, backups: true, want: true},
		{from: "old", start: 1, want: true},
		{from: "old", start: 2},
		{from: "member", start: 2, backups: true, want: true},
		{from: "member", start: 3},
	} {
		told := peerinfo.Profile{Node: "member", Start: step.start, Backups: step.backups}
		if step.backups {
			told.Addrs = `{"grpc":"n1:7310"}`
		}
		records.learn([]peerinfo.Profile{told}, step.from)
		if got := records.profile("member"); got.Backups != step.want || (got.Addrs != "") != step.want {
			t.Errorf("after step %d, %+v, the profile is %+v", i, step, got)
		}
	}
}

// Releases up to v0.4.0 pass profiles on without NeverVote.
func TestMemberRecords_Learn_KeepsNeverVote(t *testing.T) {
	records := &memberRecords{
		id: "self", members: make(map[transport.NodeID]*memberRecord), unsaved: make(chan struct{}, 1),
		current: func() []raftgroup.Member { return nil },
	}
	for i, step := range []struct {
		from transport.NodeID
		told peerinfo.Profile
		want bool
	}{
		{"old", peerinfo.Profile{Start: 1}, false},
		{"new", peerinfo.Profile{Start: 1, NeverVote: true, KnowsObservers: true}, true},
		{"old", peerinfo.Profile{Start: 1}, true},
		{"old", peerinfo.Profile{Start: 1, Renamed: true}, true},
		{"new", peerinfo.Profile{Start: 2, KnowsObservers: true}, false},
		{"new", peerinfo.Profile{Start: 2, NeverVote: true}, false}, // it has that start only from an older release
		{"member", peerinfo.Profile{Start: 3, NeverVote: true, KnowsObservers: true}, true},
		{"member", peerinfo.Profile{Start: 4}, true}, // it is rolled back
		{"old", peerinfo.Profile{Start: 5}, true},
		{"member", peerinfo.Profile{Start: 5}, true},
		{"member", peerinfo.Profile{Start: 6, KnowsObservers: true}, false},
		{"member", peerinfo.Profile{Start: 8}, false},
		{"new", peerinfo.Profile{Start: 8, NeverVote: true}, true}, // this node has missed start 7
		{"member", peerinfo.Profile{Start: 8}, true},
	} {
		step.told.Node = "member"
		records.learn([]peerinfo.Profile{step.told}, step.from)
		if got := records.profile("member"); got.NeverVote != step.want {
			t.Errorf("after step %d, %+v, the profile is %+v", i, step, got)
		}
	}
	records.current = func() []raftgroup.Member {
		return []raftgroup.Member{{Member: transport.Member{ID: "member"}, Voter: true}}
	}
	records.learn([]peerinfo.Profile{{Node: "member", Start: 9}}, "member")
	if records.profile("member").NeverVote {
		t.Error("a voter of an older release asks to give up its vote")
	}
}

// A node reads only membersBytesMax of the file, and 64 KiB of a message.
func TestMemberRecords_Save_LargestProfilesFit(t *testing.T) {
	byName := make(map[string]string)
	for i := range peerinfo.AddrsMax {
		byName[string(rune('a'+i))] = strings.Repeat("x", 24)
	}
	largest, err := peerinfo.EncodeAddrs(byName)
	if err != nil {
		t.Fatal(err)
	}
	dir := datadir.At("/", platform.Platform{FS: vfs.NewMem()}, nil)
	records := &memberRecords{dir: dir, members: make(map[transport.NodeID]*memberRecord)}
	for range knownMax {
		p := peerinfo.Profile{Node: transport.NewNodeID(), Start: math.MaxUint64, Peer: "p", HTTP: "h", RESP: "r", Version: "v", Moved: true, Renamed: true, Backups: true, Addrs: largest}
		p.NeverVote, p.KnowsObservers = true, true
		p.Name = strings.Repeat("n", ProfileBytesMax-p.Size())
		records.members[p.Node] = &memberRecord{Node: p.Node, Profile: p, Start: math.MaxUint64, ID: transport.NewStartID(), Index: math.MaxUint64}
	}
	if err := records.save(); err != nil {
		t.Fatal(err)
	}
	loaded, err := loadMembers(dir)
	if err != nil || len(loaded) != knownMax || loaded[0].Profile != records.members[loaded[0].Node].Profile {
		t.Errorf("loaded %d records, %v", len(loaded), err)
	}
	info := peerinfo.Info{Profile: loaded[0].Profile, Profiles: records.profiles()[:clusterpolicy.MembersMax+membership.ObserversMax-1]}
	for _, p := range info.Profiles {
		info.Configuration.Members = append(info.Configuration.Members, p.Node)
	}
	if message, err := json.Marshal(info); err != nil || len(message) > 60<<10 {
		t.Errorf("a message has %d bytes (%v), which leaves too little for the lineage", len(message), err)
	}
}

func TestProfile_FromAnotherNode_LimitsAddrs(t *testing.T) {
	var p peerinfo.Profile
	if err := json.Unmarshal([]byte(`{"addrs":{"a":"`+strings.Repeat("x", peerinfo.AddrsBytesMax)+`"}}`), &p); err == nil {
		t.Errorf("a profile with %d bytes of addresses is accepted", len(p.Addrs))
	}
}
