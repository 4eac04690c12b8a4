package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCreateTags(t *testing.T) {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	dir := t.TempDir()
	run := func(args ...string) string {
		t.Helper()
		out, err := git(dir, args...)
		if err != nil {
			t.Fatal(err)
		}
		return out
	}
	commit := func() string {
		run("-c", "user.name=test", "-c", "user.email=test@example.com", "commit", "--allow-empty", "--message=release")
		return run("rev-parse", "HEAD")
	}
	run("init")
	first, second := commit(), commit()
	table := filepath.Join(dir, releaseTable)
	if err := os.MkdirAll(filepath.Dir(table), 0o755); err != nil {
		t.Fatal(err)
	}
	one, two := "v0.1.0 "+first, "v0.2.0 "+second
	for _, step := range []struct{ table, refusal, tags string }{
		{"\ufeff# a comment\r\n" + one + " 0\r\n", "", one},
		{one + " 0", "", one},
		{"# a comment\r" + two + " 1\r", "lists no release", one},
		{two + " 1\nv0.1.0 " + second + " 0", "the tag v0.1.0 points to", one},
		{two + " 1\nv0.3.0 " + second[:7] + " 1", "full commit hash", one},
		{two + " 1\nv0.3.0 " + strings.Repeat("a", 40) + " 1", "lacks commit", one},
		{one + " 0\n" + two + " 1\n", "", one + "\n" + two},
	} {
		if err := os.WriteFile(table, []byte(step.table), 0o644); err != nil {
			t.Fatal(err)
		}
		err := createTags(filepath.Dir(table))
		if (err == nil) != (step.refusal == "") || err != nil && !strings.Contains(err.Error(), step.refusal) {
			t.Errorf("%q: got the error %v, want %q", step.table, err, step.refusal)
		}
		if got := run("tag", "--format=%(refname:short) %(objectname)"); got != step.tags {
			t.Errorf("%q: the tags are %q, want %q", step.table, got, step.tags)
		}
	}
}
