//go:build unix

package e2e

import (
	"archive/zip"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// The cluster is restored from a backup of an earlier level, and n2 has a newer release of the service.
// browser/trouble.js adds the rest.
func TestDashboard_TroubleAndLocks(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 3*clusterSize)
	pages, resps, peers := addrs[:clusterSize], addrs[clusterSize:2*clusterSize], addrs[2*clusterSize:]
	dir := filepath.Dir(procs.MustBuild(t, "..", "./web/testdata/shop"))
	stored, err := zip.OpenReader("../cli/testdata/released/6dd6c22/stored.zip")
	if err != nil {
		t.Fatal(err)
	}
	defer stored.Close()
	if err := os.CopyFS(filepath.Join(dir, "old"), stored); err != nil {
		t.Fatal(err)
	}
	prepare := procs.Command(t.Context(), "sh", "-c", "umask 77 && ./shop secret >cluster.secret && ./shop restore old/backup.qbk --data-dir n1")
	prepare.Dir = dir
	if out, err := prepare.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	var last *procs.Child
	for i := range clusterSize {
		name := fmt.Sprint("n", i+1)
		last = procs.New(t, "./shop", "serve", "--join", peers[0], "--name", name, "--data-dir", name, "--http", pages[i], "--resp", resps[i], "--peer", peers[i],
			"--secret-file", "cluster.secret", "--backup-to", "vault", "--call-timeout", "30s")
		last.Dir = dir
		if i == 0 {
			last.Args = append(last.Args, "--leader-priority=1")
		}
		if i == 1 {
			last.Env = append(os.Environ(), "NEXT_RELEASE=1")
		}
		last.MustStart()
		waitFor(t, time.Minute, name+" is ready", func() error { return procs.Ready(t.Context(), http.DefaultClient, pages[i]) })
	}
	browse(t, browser, "trouble", pages[1], dir, resps[1], fmt.Sprint(last.PID()))
}

// browser/outages.js pauses the nodes.
func TestDashboard_Outages(t *testing.T) {
	browseBillingCluster(t, "outages")
}

// browseBillingCluster runs a script against a new cluster. The script gets the folder of the program, and the process ids of the nodes.
func browseBillingCluster(t *testing.T, script string) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 2*clusterSize)
	pages, peers := addrs[:clusterSize], addrs[clusterSize:]
	billing := procs.MustBuild(t, "..", "./web/testdata/billing")
	args := []string{filepath.Dir(billing)}
	var last *procs.Child
	for i := range clusterSize {
		last = procs.Start(t, billing, procs.Serve{Dir: t.TempDir(), HTTP: pages[i], Peer: peers[i], Join: peers}.Args("--name", fmt.Sprint("n", i+1))...)
		args = append(args, fmt.Sprint(last.PID()))
	}
	last.MustInit(pages[clusterSize-1])
	browse(t, browser, script, pages[0], args...)
}
