package integrity

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/replication/raftgroup"
	"github.com/quorate/quorate/internal/replication/transport"
)

func TestJudge(t *testing.T) {
	kinds := map[rune]digest{
		'x': {First: []byte("dkv\x00a"), Next: []byte("dkv\x00m"), Hash: 1},
		'y': {First: []byte("dkv\x00a"), Next: []byte("dkv\x00k"), Hash: 2},
		'z': {First: []byte("dlater\x00a"), Next: []byte("dlater\x01"), Hash: 3}, // it lacks the table
		'r': {First: []byte("dkv\x00a"), Next: []byte("dkv\x00m"), Hash: 1, Revision: 1},
		'e': {},
	}
	// These have the contents of x: a copy of a, of b, of d, and of an unknown member; one that has left out a write, and one that
	// knows of a lost copy.
	for kind, s := range map[rune]standing{
		'A': {Copied: true, Source: "a"}, 'B': {Copied: true, Source: "b"}, 'D': {Copied: true, Source: "d"},
		'U': {Copied: true}, 'S': {LeftOut: true}, 'L': {Lost: true},
	} {
		d := kinds['x']
		d.standing = s
		kinds[kind] = d
	}
	// The members are a, b, c and so on. A dash is silent, and those after the bar have no vote. Those after two bars are observers.
	for members, want := range map[string]string{
		"xxx":    `[a b c] [] "" m`,
		"xx-":    `[a b] [] "" m`,
		"x--":    `[] [] "" m`,
		"yxx":    `[b c] [a] "kv" m`,
		"xy-":    `[] [] "kv" k`,
		"xyz":    `[] [] "kv" k`,
		"xy":     `[] [] "kv" k`,
		"zxx":    `[b c] [a] "kv" m`,
		"xxe":    `[a b] [c] "kv" m`,
		"eex":    `[a b] [c] "kv" end`,
		"xrx":    `[a c] [b] "(revision)" m`,
		"xxy--":  `[] [] "kv" k`,
		"xxyyx":  `[a b e] [c d] "kv" m`,
		"xy-|yy": `[] [] "kv" k`,
		"xyA":    `[] [] "kv" k`,
		"xyB":    `[a c] [b] "kv" m`,
		"xyU":    `[] [] "kv" k`,
		"xAByy":  `[] [] "kv" k`,
		"x-B":    `[] [] "" m`,
		"xA-":    `[] [] "" m`,
		"xAU":    `[a b c] [] "" m`,
		"LAA":    `[] [] "" m`,
		"LxA":    `[a b c] [] "" m`,
		"ySS":    `[] [] "kv" k`,
		"SSS":    `[] [] "" m`,
		"xSS":    `[a b c] [] "" m`,
		"xx-|yx": `[a b e] [d] "kv" m`,

		"xxx||yx-": `[a b c e] [d] "kv" m`,
		"xxx||r":   `[a b c] [d] "(revision)" m`,
		"xy-||xxx": `[] [] "kv" k`,
		"x--||xxx": `[] [] "" m`,
		"xA-||y":   `[] [] "" m`,
		"xAU||-":   `[a b c] [] "" m`,
		"xAU||L":   `[a b c d] [] "" m`,
		"yxD||x":   `[] [] "kv" k`,
		"---||xy":  `[] [] "" k`,
	} {
		var all []raftgroup.Member
		digests := make(map[transport.NodeID]digest)
		votes, _, _ := strings.Cut(members, "|")
		parties, _, _ := strings.Cut(members, "||")
		for i, kind := range strings.ReplaceAll(members, "|", "") {
			id := transport.NodeID(rune('a' + i))
			all = append(all, raftgroup.Member{Member: transport.Member{ID: id}, Voter: i < len(votes), Observer: i >= len(parties)})
			if kind != '-' {
				digests[id] = kinds[kind]
			}
		}
		v, next := judge(all, digests), "end"
		if v.next != nil {
			next = string(v.next[len(v.next)-1:])
		}
		if got := fmt.Sprintf("%v %v %q %s", v.agreeing, v.odd, v.table, next); got != want || v.differs != (v.table != "") {
			t.Errorf("%s: %s, want %s", members, got, want)
		}
	}
}

// A faulty member must not make a comparison repeat a slice forever.
func TestDigest_Follows(t *testing.T) {
	for d, want := range map[[2]string]bool{{"db", "dc"}: true, {"da", "dc"}: false, {"db", "db"}: false, {"db", ""}: false} {
		if got := (digest{First: []byte(d[0]), Next: []byte(d[1])}).follows([]byte("db")); got != want {
			t.Errorf("%q: %v", d, got)
		}
	}
}
