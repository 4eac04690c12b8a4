//go:build long

package doctest

import (
	"slices"
	"strings"
	"testing"
)

func TestBlocks(t *testing.T) {
	text := "# Title\n\n<!-- a/b.go -->\n\n```go\npackage b\n\nfunc f()\n```\ntext\n```console\n$ b\n1\n```\n```\nplain\n```"
	want := []block{
		{language: "go", file: "a/b.go", lines: []string{"package b", "", "func f()"}, first: 5},
		{language: "console", lines: []string{"$ b", "1"}, first: 11},
		{lines: []string{"plain"}, first: 15},
	}
	got := blocks(strings.Split(text, "\n"))
	if !slices.EqualFunc(got, want, func(a, b block) bool {
		return a.language == b.language && a.file == b.file && a.first == b.first && slices.Equal(a.lines, b.lines)
	}) {
		t.Errorf("found %+v, want %+v", got, want)
	}
}

func TestMasked(t *testing.T) {
	for _, tt := range []struct {
		a, b string
		same bool
	}{
		{`{"value":1,"revision":5}`, `{"value":1,"revision":17}`, true},
		{`{"value":1,"revision":5}`, `{"value":1,"revision":17,"term":17}`, false},
		{`{"value":1,"revision":5,"term":5}`, `{"value":1,"revision":17,"term":17}`, true},
		{`{"value":1,"revision":5}`, `{"value":2,"revision":5}`, false},
		{`{"token":327680,"until":1795421942323}`, `{"token":393216,"until":1795421999999}`, true},
		{`{"until":"2026-12-21T06:04:59.869343075Z"}`, `{"until":"2027-01-02T03:04:05Z"}`, true},
		{`{"until":"2026-12-21T06:04:59Z"}`, `{"until":"soon"}`, false},
		{`{"waited":0.08}`, `{"waited":12.5}`, true},
		{"(integer) 3", "(integer) 4", false},
		{"nobody waits", "nobody", false},
	} {
		if same := masked([]string{tt.a}) == masked([]string{tt.b}); same != tt.same {
			t.Errorf("%s and %s are equal: %t", tt.a, tt.b, same)
		}
	}
}

func TestShell_Ports(t *testing.T) {
	s := &shell{t: t, dir: "/somewhere", ports: make(map[string]string)}
	const line = "curl http://127.0.0.1:7300/take -d 17300 --resp 127.0.0.1:7311"
	free := s.withFreePorts(line)
	if strings.Contains(free, ":7300") || !strings.Contains(free, " 17300 ") || s.withFreePorts(line) != free {
		t.Errorf("%q became %q, and then %q", line, free, s.withFreePorts(line))
	}
	if got := s.withPagePorts(free); got != line {
		t.Errorf("%q was restored to %q", free, got)
	}
}
