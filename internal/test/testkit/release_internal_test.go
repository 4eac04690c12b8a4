package testkit

import (
	"slices"
	"strings"
	"testing"
)

func TestParseReleases(t *testing.T) {
	hash := strings.Repeat("a", 40)
	got, err := parseReleases("# a comment\r\n\r\nv1.2.3\t" + hash + "  4 ")
	if want := []Release{{Name: "v1.2.3", Commit: hash, Level: 4}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
	for _, line := range []string{"v1.2.3 aaaaaaa 4", "v1.2.3 " + hash, "1.2.3 " + hash + " 4"} {
		if _, err := parseReleases(line); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}

func TestCompareLists(t *testing.T) {
	const released = "a\nb\n"
	for _, c := range []struct{ lines, breaks, want string }{
		{"a b c", "", ""},
		{"a c", "", "gone or changed: b"},
		{"a", "# why\nb\n", ""},
		{"a", "# why\n\nb\n", "no reason for: b"},
		{"a b", "# why\nb\n", "no break: b"},
	} {
		got := strings.Join(compareLists(released, c.breaks, strings.Fields(c.lines)), "\n")
		if (got == "") != (c.want == "") || !strings.Contains(got, c.want) {
			t.Errorf("%q with the breaks %q: got %q, want %q", c.lines, c.breaks, got, c.want)
		}
	}
}
