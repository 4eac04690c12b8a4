package e2e

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// Each subtest is a file in the folder browser, with a named case for each behavior.
func TestDashboard_Billing(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 3)
	billing := procs.MustBuild(t, "..", "./web/testdata/billing")
	startInFolder(t, billing, "dev", "--name", "n1", "--http", addrs[0], "--resp", addrs[1], "--peer", addrs[2])
	for _, file := range []string{"writes", "keys", "rows", "edits", "results", "usability"} {
		t.Run(file, func(t *testing.T) { browse(t, browser, file, addrs[0], filepath.Dir(billing)) })
	}
}

// A new release declares a multi-key index and totals, whose fills wait until an operator corrects two rows.
func TestDashboard_FillsAmongTheJobs(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 2)
	billing := procs.MustBuild(t, "..", "./web/testdata/billing")
	args := procs.Serve{Dir: t.TempDir(), HTTP: addrs[0], Peer: addrs[1], Join: addrs[1:]}.Args("--name", "n1")
	first := procs.Start(t, billing, args...)
	first.MustInit(addrs[0])
	first.WaitFor("the rows", func() error {
		seed, err := http.NewRequestWithContext(t.Context(), http.MethodPost, "http://"+addrs[0]+"/seed", strings.NewReader("{}"))
		if err == nil {
			_, err = procs.Send(http.DefaultClient, seed)
		}
		return err
	})
	first.MustKill()
	next := procs.New(t, billing, args...)
	next.Env = append(os.Environ(), "NEXT_RELEASE=1")
	next.MustStart()
	browse(t, browser, "fills", addrs[0], filepath.Dir(billing))
}
