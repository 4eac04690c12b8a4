//go:build unix

package e2e

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// browser/handovers.js changes the leader.
func TestDashboard_SaveAndUndo_DuringAChangeOfLeader(t *testing.T) {
	browseBillingCluster(t, "handovers")
}

func TestDashboard_UsersWithRightsForSomeRows(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 3)
	billing := procs.MustBuild(t, "..", "./web/testdata/billing")
	dir := filepath.Dir(billing)
	secret, err := exec.Command(billing, "secret").Output()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "cluster.secret"), secret, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	startInFolder(t, billing, "dev", "--name", "n1", "--data-dir", t.TempDir(),
		"--http", addrs[0], "--resp", addrs[1], "--peer", addrs[2], "--secret-file", "cluster.secret")
	browse(t, browser, "rights", addrs[0], dir, addrs[1])
}

func TestDashboard_RowOf7MB(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 2)
	tenants := procs.MustBuild(t, "..", "./web/testdata/tenants")
	args := procs.Serve{Dir: t.TempDir(), HTTP: addrs[0], Peer: addrs[1], Join: addrs[1:]}.Args("--call-timeout", "30s")
	procs.Start(t, tenants, args...).MustInit(addrs[0])
	browse(t, browser, "large", addrs[0], filepath.Dir(tenants))
}
