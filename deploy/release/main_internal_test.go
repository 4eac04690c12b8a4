package main

import (
	"regexp"
	"testing"
)

func TestReadManual_HasThePagesOfTheReadme(t *testing.T) {
	files := make(map[string][]byte)
	if err := (&release{source: "../.."}).readManual(files); err != nil {
		t.Fatal(err)
	}
	want := []string{"CHANGELOG.md", "docs/decisions/raft.md", "docs/pictures/cluster.png"}
	want = append(want, regexp.MustCompile(`docs/[\w/]+\.md`).FindAllString(string(files["README.md"]), -1)...)
	for _, path := range want {
		if len(files[path]) == 0 {
			t.Errorf("the archive lacks %s", path)
		}
	}
}
