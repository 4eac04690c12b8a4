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

func TestMemberRecords_Learn_KeepsTheNewestProfile(t *testing.T) {
	records := &memberRecords{
		id: "self", members: make(map[transport.NodeID]*memberRecord), unsaved: make(chan struct{}, 1),
		current: func() []raftgroup.Member { return nil },
	}
	for i, step := range []struct {
		from transport.NodeID
		told peerinfo.Profile
		want bool
	}{
		{"other", peerinfo.Profile{Start: 2, NeverVote: true}, true},
		{"other", peerinfo.Profile{Start: 1}, true},
		{"other", peerinfo.Profile{Start: 9}, false},
		{"member", peerinfo.Profile{Start: 3, NeverVote: true}, true}, // the member itself is right
		{"other", peerinfo.Profile{Start: 9}, true},
		{"member", peerinfo.Profile{Start: 4}, false},
	} {
		step.told.Node = "member"
		records.learn([]peerinfo.Profile{step.told}, step.from)
		if got := records.profile("member"); got.NeverVote != step.want {
			t.Errorf("after step %d, %+v, the profile is %+v", i, step, got)
		}
	}
}

// Mixed(v0.7.0): that release passes profiles on without their positions.
func TestMemberRecords_Learn_KeepsThePositionThatAMemberHasNamed(t *testing.T) {
	records := &memberRecords{
		id: "self", members: make(map[transport.NodeID]*memberRecord), unsaved: make(chan struct{}, 1),
		current: func() []raftgroup.Member { return nil },
	}
	for i, step := range []struct {
		from           transport.NodeID
		start          uint64
		position, want int
	}{{"other", 1, 0, 0}, {"other", 1, 2, 2}, {"other", 1, 0, 2}, {"member", 1, 3, 3}, {"other", 1, 2, 3}, {"other", 2, 0, 0}} {
		records.learn([]peerinfo.Profile{{Node: "member", Start: step.start, JoinPosition: step.position}}, step.from)
		if got := records.profile("member").JoinPosition; got != step.want {
			t.Errorf("after step %d, %+v, the position is %d", i, step, got)
		}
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
		p.NeverVote, p.JoinPosition = true, peerinfo.Unlisted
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
