//go:build long

package kubernetes

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
)

var (
	headingOrBlock    = regexp.MustCompile("(?m)^#+ (.*)$|^ *```(.*)\n((?s).*?)^ *```$")
	kubernetesCommand = regexp.MustCompile(`\b(kubectl|helm) `)
)

// manual has the shell blocks of the manual that run kubectl or helm.
type manual struct {
	// blocks has the blocks below each heading, in their order.
	blocks map[string][]string
	// used has each *string of blocks that a test has taken.
	used sync.Map
}

func readManual(t *testing.T) *manual {
	m := &manual{blocks: make(map[string][]string)}
	docs := filepath.Join(*kit, "docs")
	must(t, fs.WalkDir(os.DirFS(docs), ".", func(page string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(page) != ".md" {
			return err
		}
		var heading string
		for _, match := range headingOrBlock.FindAllStringSubmatch(mustRead(t, filepath.Join(docs, page)), -1) {
			language, block := match[2], match[3]
			if match[1] != "" {
				heading = match[1]
			} else if language == "sh" && (page == "operate/kubernetes.md" || kubernetesCommand.MatchString(block)) {
				m.blocks[heading] = append(m.blocks[heading], block)
			}
		}
		return nil
	}))
	return m
}

// script returns some blocks below a heading, counted from 0.
func (m *manual) script(t *testing.T, heading string, blocks ...int) string {
	t.Helper()
	var script strings.Builder
	for _, i := range blocks {
		if i >= len(m.blocks[heading]) {
			t.Fatalf("the manual has no block %d below %q", i, heading)
		}
		m.used.Store(&m.blocks[heading][i], true)
		script.WriteString(m.blocks[heading][i])
	}
	return script.String()
}

func (m *manual) mustBeUsedUp(t *testing.T) {
	for heading, blocks := range m.blocks {
		for i := range blocks {
			if _, used := m.used.Load(&blocks[i]); !used {
				t.Errorf("no scenario runs this block below %q:\n%s", heading, blocks[i])
			}
		}
	}
}
