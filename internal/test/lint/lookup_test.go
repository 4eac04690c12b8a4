package lint_test

import (
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"
)

// For each common question, a row of the README's table names the topic and links to the page with the answer.
func TestManual_AnswersInOneStep(t *testing.T) {
	tree := os.DirFS(root)
	readme, err := fs.ReadFile(tree, "README.md")
	if err != nil {
		t.Fatal(err)
	}
	_, table, _ := strings.Cut(string(readme), "\n## Documentation\n")
	for _, c := range []struct{ question, topic, answer string }{
		{"the status of too_large", "HTTP status", "| `too_large` | over a [limit](LIMITS.md) | 413 |"},
		{"the default election timeout", "timeouts", "| `--election-timeout duration` | `1s` |"},
		{"the largest value", "largest key, value", "| 1 MiB<!-- kv.StringBytesMax --> |"},
		{"how to rename a field", "renaming", "| rename a field, or a type |"},
		{"how to roll back an upgrade", "roll back", "\n## Roll back\n"},
		{"which S3 rights are needed", "S3 and the rights", `"s3:PutObject"`},
		{"how to replace a lost machine", "replacing", "\n## Replace a lost machine\n"},
		{"what to do without a majority", "loss of quorum", "\n## Recover\n"},
		{"how to turn TLS on", "TLS", "\n## Turn TLS on in a running cluster\n"},
		{"how to copy keys from etcd", "copying from Redis and etcd", "\n## From etcd\n"},
	} {
		var pages []string
		for row := range strings.Lines(table) {
			if strings.Contains(row, c.topic) {
				pages = append(pages, linksOf("README.md", row)...)
			}
		}
		answers := func(page string) bool {
			content, err := fs.ReadFile(tree, page)
			return err == nil && strings.Contains(string(content), c.answer)
		}
		if !slices.ContainsFunc(pages, answers) {
			t.Errorf("%s: the README lists %q under %q, and none of them contains %q", c.question, pages, c.topic, c.answer)
		}
	}
}
