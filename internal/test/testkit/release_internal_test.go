package testkit

import (
	"slices"
	"strings"
	"testing"
)

func TestParseReleases(t *testing.T) {
	hash := strings.Repeat("a", 40)
	got, err := parseReleases("# a comment\r\n\r\nv1.2.3\t" + hash + "  4 ")
	if want := []Release{{"v1.2.3", hash, 4}}; err != nil || !slices.Equal(got, want) {
		t.Errorf("got %v and %v, want %v", got, err, want)
	}
	for _, line := range []string{"v1.2.3 aaaaaaa 4", "v1.2.3 " + hash, "1.2.3 " + hash + " 4"} {
		if _, err := parseReleases(line); err == nil {
			t.Errorf("%q is accepted", line)
		}
	}
}

func TestRelease_IsInTheMiddle(t *testing.T) {
	all := Releases(t)
	var quick []string
	for _, r := range all {
		if !r.isInTheMiddle(all) {
			quick = append(quick, r.Name)
		}
	}
	if want := []string{"v0.1.0", "v0.2.0", all[len(all)-1].Name}; !slices.Equal(quick, want) {
		t.Errorf("the quick steps test %q, want %q", quick, want)
	}
}
