package wire

import (
	"bytes"
	"flag"
	"fmt"
	"math"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
	"unsafe"

	"github.com/hashicorp/raft"
	"pgregory.net/rapid"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

var sender = raft.RPCHeader{ProtocolVersion: 3, ID: []byte("0000000000000001"), Addr: []byte("n1:7302")}

func sampleAppend() *raft.AppendEntriesRequest {
	return &raft.AppendEntriesRequest{
		RPCHeader: sender, Term: 7, PrevLogEntry: 300, PrevLogTerm: 6, LeaderCommitIndex: 301,
		Entries: []*raft.Log{
			{Index: 301, Term: 7, Type: raft.LogCommand, Data: []byte("abc"), AppendedAt: time.Unix(0, 258)},
			{Index: 302, Term: 7, Type: raft.LogNoop, Extensions: []byte("x")},
		},
	}
}

// The files hold the bytes that this version writes, and every version must read those of all
// earlier ones. A change of the bytes needs a new version.
func TestCodec_GoldenFiles(t *testing.T) {
	for _, c := range []struct {
		name   string
		body   []byte
		decode func(body []byte) (any, error)
		want   any
	}{
		{"append-1", EncodeAppend(sampleAppend(), 400), func(b []byte) (any, error) { return DecodeAppend(b, sender) }, sampleAppend()},
		{"appended-1", EncodeAppendResponse(&raft.AppendEntriesResponse{Term: 7, LastLog: 302, Success: true}), readAppendResponse,
			raft.AppendEntriesResponse{Term: 7, LastLog: 302, Success: true}},
		{"refused-1", EncodeAppendResponse(&raft.AppendEntriesResponse{Term: 7, LastLog: 302, NoRetryBackoff: true}), readAppendResponse,
			raft.AppendEntriesResponse{Term: 7, LastLog: 302, NoRetryBackoff: true}},
		{"vote-1", EncodeVote(8, 302, 7, true), func(b []byte) (any, error) { return DecodeVote(b, sender) },
			&raft.RequestVoteRequest{RPCHeader: sender, Term: 8, LastLogIndex: 302, LastLogTerm: 7, LeadershipTransfer: true}},
		{"voted-1", EncodeResult(8, true), func(b []byte) (any, error) { term, yes, err := DecodeResult(b); return fmt.Sprint(term, yes), err }, "8 true"},
		{"snapshot-1", EncodeSnapshot(sampleSnapshot()), func(b []byte) (any, error) { return DecodeSnapshot(b, sender) }, sampleSnapshot()},
		{"confirm-1", EncodeTerm(7), func(b []byte) (any, error) { return DecodeTerm(b) }, uint64(7)},
		{"compared-1", EncodePosition(samplePosition), func(b []byte) (any, error) { return DecodePosition(b) }, samplePosition},
		{"timeoutnow-1", Encode(0).Body, func(b []byte) (any, error) { return nil, Decode(b).End() }, nil},
	} {
		golden := testkit.GoldenHex(t, c.name, c.body, *rewrite)
		if !bytes.Equal(c.body, golden) {
			t.Errorf("%s is %x, want %x", c.name, c.body, golden)
		}
		if got, err := c.decode(golden); err != nil || !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s decodes to %+v (%v), want %+v", c.name, got, err, c.want)
		}
	}
}

var samplePosition = LogPosition{Term: 7, Last: 302, EntryTerm: 6, Leads: true}

func readAppendResponse(body []byte) (any, error) {
	var resp raft.AppendEntriesResponse
	err := DecodeAppendResponse(body, &resp)
	return resp, err
}

func sampleSnapshot() *raft.InstallSnapshotRequest {
	return &raft.InstallSnapshotRequest{RPCHeader: sender, Leader: sender.Addr, Term: 7, LastLogIndex: 302, LastLogTerm: 6,
		ConfigurationIndex: 1, SnapshotVersion: 1, Configuration: raft.EncodeConfiguration(members)}
}

var rewrite = flag.Bool("rewrite", false, "write the golden files anew")

func drawEntry(t *rapid.T) *raft.Log {
	draw := rapid.SliceOfN(rapid.Byte(), 0, 20)
	e := &raft.Log{
		Index: rapid.Uint64().Draw(t, "index"), Term: rapid.Uint64().Draw(t, "term"),
		Type: raft.LogType(rapid.Byte().Draw(t, "type")), Data: draw.Draw(t, "data"), Extensions: draw.Draw(t, "extensions"),
	}
	if e.Type == raft.LogConfiguration {
		e.Data = raft.EncodeConfiguration(members)
	}
	if rapid.Bool().Draw(t, "timed") {
		e.AppendedAt = time.Unix(0, rapid.Int64Min(math.MinInt64+1).Draw(t, "nanos"))
	}
	return e
}

func sameLog(a, b *raft.Log) bool {
	return a.Index == b.Index && a.Term == b.Term && a.Type == b.Type && bytes.Equal(a.Data, b.Data) &&
		bytes.Equal(a.Extensions, b.Extensions) && a.AppendedAt.Equal(b.AppendedAt)
}

func TestCodec_Append_RoundTrip(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		entries := rapid.SliceOfN(rapid.Custom(drawEntry), 0, 5).Draw(t, "entries")
		previous := rapid.Uint64Max(math.MaxUint64-10).Draw(t, "previous")
		req := &raft.AppendEntriesRequest{
			RPCHeader: sender, Term: rapid.Uint64().Draw(t, "term"), PrevLogEntry: previous,
			PrevLogTerm: rapid.Uint64().Draw(t, "previous term"), LeaderCommitIndex: rapid.Uint64().Draw(t, "commit"), Entries: entries,
		}
		got, err := DecodeAppend(EncodeAppend(req, 0), sender)
		if err != nil {
			t.Fatal(err)
		}
		// H12: the commit index is never beyond the entries of the append.
		commit := min(req.LeaderCommitIndex, previous+uint64(len(entries)))
		if got.Term != req.Term || got.PrevLogEntry != previous || got.PrevLogTerm != req.PrevLogTerm || got.LeaderCommitIndex != commit ||
			!slices.EqualFunc(got.Entries, entries, sameLog) || !bytes.Equal(got.Addr, sender.Addr) {
			t.Fatalf("%+v became %+v", req, got)
		}
	})
}

func TestCodec_RoundTrip(t *testing.T) {
	seeds.Check(t, func(t *rapid.T) {
		n := func(name string) uint64 { return rapid.Uint64().Draw(t, name) }
		yes, no := rapid.Bool().Draw(t, "yes"), rapid.Bool().Draw(t, "no")
		resp := raft.AppendEntriesResponse{Term: n("term"), LastLog: n("last"), Success: yes, NoRetryBackoff: no}
		var gotResp raft.AppendEntriesResponse
		if err := DecodeAppendResponse(EncodeAppendResponse(&resp), &gotResp); err != nil || gotResp.Term != resp.Term || gotResp.LastLog != resp.LastLog ||
			gotResp.Success != yes || gotResp.NoRetryBackoff != no {
			t.Fatalf("%+v became %+v (%v)", resp, gotResp, err)
		}
		vote, err := DecodeVote(EncodeVote(resp.Term, resp.LastLog, n("last term"), yes), sender)
		if err != nil || vote.Term != resp.Term || vote.LastLogIndex != resp.LastLog || vote.LeadershipTransfer != yes || !bytes.Equal(vote.Addr, sender.Addr) {
			t.Fatalf("the vote became %+v (%v)", vote, err)
		}
		if term, flag, err := DecodeResult(EncodeResult(resp.Term, yes)); err != nil || term != resp.Term || flag != yes {
			t.Fatalf("the answer became %d, %v (%v)", term, flag, err)
		}
		if term, err := DecodeTerm(EncodeTerm(resp.Term)); err != nil || term != resp.Term {
			t.Fatalf("the term became %d (%v)", term, err)
		}
		snapshot := &raft.InstallSnapshotRequest{Term: n("term"), LastLogIndex: n("index"), LastLogTerm: n("its term"),
			ConfigurationIndex: n("configuration index"), SnapshotVersion: 1, Configuration: raft.EncodeConfiguration(members)}
		got, err := DecodeSnapshot(EncodeSnapshot(snapshot), sender)
		if err != nil || got.Term != snapshot.Term || got.LastLogIndex != snapshot.LastLogIndex || got.LastLogTerm != snapshot.LastLogTerm ||
			got.ConfigurationIndex != snapshot.ConfigurationIndex || got.SnapshotVersion != 1 || !bytes.Equal(got.Configuration, snapshot.Configuration) {
			t.Fatalf("%+v became %+v (%v)", snapshot, got, err)
		}
	})
}

// decoders calls each decoder and returns only its error.
var decoders = []func(body []byte) error{
	func(b []byte) error { _, err := DecodeAppend(b, sender); return err },
	func(b []byte) error { return DecodeAppendResponse(b, new(raft.AppendEntriesResponse)) },
	func(b []byte) error { _, err := DecodeVote(b, sender); return err },
	func(b []byte) error { _, _, err := DecodeResult(b); return err },
	func(b []byte) error { _, err := DecodeSnapshot(b, sender); return err },
	func(b []byte) error { _, err := DecodeTerm(b); return err },
	func(b []byte) error { _, err := DecodePosition(b); return err },
}

func sampleBodies() [][]byte {
	return [][]byte{
		EncodeAppend(sampleAppend(), 400), EncodeAppendResponse(&raft.AppendEntriesResponse{Term: 1}), EncodeVote(1, 2, 3, false),
		EncodeResult(1, true), EncodeSnapshot(&raft.InstallSnapshotRequest{Configuration: raft.EncodeConfiguration(members)}), EncodeTerm(1),
		EncodePosition(samplePosition),
	}
}

func TestCodec_RefusesMalformedBodies(t *testing.T) {
	for i, body := range sampleBodies() {
		if err := decoders[i](body); err != nil {
			t.Fatalf("body %d: %v", i, err)
		}
		for n := range body {
			if decoders[i](body[:n]) == nil {
				t.Errorf("body %d: %d of %d bytes were accepted", i, n, len(body))
			}
		}
		if decoders[i](append(slices.Clone(body), 0)) == nil {
			t.Errorf("body %d: an extra byte at the end was accepted", i)
		}
		newer := slices.Clone(body)
		newer[0]++
		if decoders[i](newer) == nil {
			t.Errorf("body %d: a newer version was accepted", i)
		}
	}
}

// heldBy returns the size of the entries of an append, 0 after an error.
func heldBy(req *raft.AppendEntriesRequest, err error) int {
	if err != nil {
		return 0
	}
	return len(req.Entries) * int(unsafe.Sizeof(raft.Log{})+unsafe.Sizeof(&raft.Log{}))
}

func TestCodec_Append_BoundsAllocation(t *testing.T) {
	for _, count := range []uint64{1, 7, 50_000, 1 << 20, 1 << 40, math.MaxUint64} {
		e := Encode(64).U64(1).U64(0).U64(0).U64(0).U64(0).Uvarint(count)
		// The body has room for the entries, but the last one claims a byte that does not exist.
		body := append(e.Body, make([]byte, min(count, 50_000)*entryBytesMin)...)
		body[len(body)-1] = 1
		testkit.CheckDecodeAlloc(t, body, func() int {
			req, err := DecodeAppend(body, sender)
			if err == nil {
				t.Errorf("%d entries were decoded, but the body has fewer", count)
			}
			return heldBy(req, err)
		})
	}
}

// raft panics if it cannot decode a configuration, and again after each restart if it is in the
// log.
func TestCodec_RefusesInvalidConfigurations(t *testing.T) {
	req := sampleAppend()
	wrongType := []byte("\x81\xa7Servers\x91\x83\xa7Address\xa1a\xa2ID\xa1b\xa8Suffrage\xa5voter")
	for _, data := range [][]byte{nil, {}, []byte("conf"), {0xdd, 0xff, 0xff, 0xff, 0xff}, wrongType} {
		req.Entries[1].Type, req.Entries[1].Data = raft.LogConfiguration, data
		if _, err := DecodeAppend(EncodeAppend(req, 0), sender); err == nil {
			t.Errorf("a configuration of %x was accepted as an entry", data)
		}
		if _, err := DecodeSnapshot(EncodeSnapshot(&raft.InstallSnapshotRequest{Configuration: data}), sender); err == nil {
			t.Errorf("a configuration of %x was accepted with a snapshot", data)
		}
	}
}

func TestCodec_Configuration_BoundsAllocation(t *testing.T) {
	const servers = "\x81\xa7Servers"
	for name, data := range map[string]string{
		"a name that is cut off":       "\x81\xdb\x30\x30\x30\x30",
		"a name that is a long list":   "\x81\xdd\x30\x30\x30\x30",
		"an address that is cut off":   servers + "\x91\x81\xa7Address\xdb\x30\x30\x30\x30",
		"an unknown field, cut off":    "\x81\xa1x\xc6\x30\x30\x30\x30",
		"servers that do not exist":    servers + "\xdd\x30\x30\x30\x30",
		"servers of a single byte":     servers + "\xdc\xff\xff" + strings.Repeat("\xc0", 0xffff),
		"lists that are nested deeply": "\x81\xa1x" + strings.Repeat("\x91", 1<<20),
	} {
		t.Run(name, func(t *testing.T) {
			configuration := []byte(data)
			testkit.CheckDecodeAlloc(t, configuration, func() int {
				if validConfiguration(configuration) {
					t.Error("the configuration was accepted")
				}
				return 0
			})
		})
	}
	for _, count := range []int{0, 1, 100} {
		if !validConfiguration(raft.EncodeConfiguration(raft.Configuration{Servers: make([]raft.Server, count)})) {
			t.Errorf("%d servers of the smallest size were refused", count)
		}
	}
}

func FuzzDecoders(f *testing.F) {
	for _, body := range append(sampleBodies(), EncodeSnapshot(sampleSnapshot())) {
		f.Add(body)
	}
	f.Fuzz(func(t *testing.T, body []byte) {
		for _, decode := range decoders[1:] {
			testkit.CheckDecodeAlloc(t, body, func() int { _ = decode(slices.Clone(body)); return 0 })
		}
		testkit.CheckDecodeAlloc(t, body, func() int { return heldBy(DecodeAppend(body, sender)) })
		req, err := DecodeAppend(body, sender)
		if err != nil {
			return
		}
		req.LeaderCommitIndex = min(req.LeaderCommitIndex, req.PrevLogEntry+uint64(len(req.Entries)))
		again, err := DecodeAppend(EncodeAppend(req, 0), sender)
		if err != nil || !slices.EqualFunc(again.Entries, req.Entries, sameLog) {
			t.Fatalf("%+v became %+v (%v)", req, again, err)
		}
	})
}

func TestIsHeartbeat(t *testing.T) {
	if !IsHeartbeat(&raft.AppendEntriesRequest{Term: 3}) {
		t.Error("a heartbeat was not recognized")
	}
	for i, req := range []*raft.AppendEntriesRequest{
		{}, {Term: 3, PrevLogEntry: 1}, {Term: 3, PrevLogTerm: 1}, {Term: 3, LeaderCommitIndex: 1},
		{Term: 3, Entries: []*raft.Log{{Index: 1}}},
	} {
		if IsHeartbeat(req) {
			t.Errorf("append %d was taken for a heartbeat", i)
		}
	}
}

var members = raft.Configuration{Servers: []raft.Server{{ID: "0000000000000001", Address: "n1:7302"}}}
