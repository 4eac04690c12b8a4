package e2e

import (
	"flag"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

var picturesFlag = flag.String("pictures", "pictures", "folder for the screenshots of the dashboard")

// needBrowser returns the path of Chromium, or skips the test.
func needBrowser(t *testing.T) string {
	t.Helper()
	if !hasNodeModules(t) {
		t.SkipNow()
	}
	for _, name := range []string{"chromium", "chromium-browser", "google-chrome"} {
		if path, err := exec.LookPath(name); err == nil {
			return path
		}
	}
	testkit.SkipMissing(t, "chromium is not installed")
	return ""
}

// browse runs a scenario of browser/dashboard.js against the page at an address, once that node is ready.
func browse(t *testing.T, browser, scenario, addr string, args ...string) {
	t.Helper()
	waitFor(t, time.Minute, "the node is ready", func() error { return procs.Ready(t.Context(), http.DefaultClient, addr) }) // which needs no TLS
	runScenario(t, browser, scenario, addr, args...)
}

// runScenario is browse without the wait.
func runScenario(t *testing.T, browser, scenario, addr string, args ...string) {
	t.Helper()
	script := exec.CommandContext(t.Context(), "node", append([]string{"browser/dashboard.js", scenario, addr}, args...)...)
	script.Env = append(os.Environ(), "NODE_PATH="+nodeModules, "BROWSER="+browser, "PICTURES="+*picturesFlag)
	out, err := script.CombinedOutput()
	if t.Logf("%s", out); err != nil {
		t.Fatal(err)
	}
}

// startInFolder starts a program as ./name in its folder, so that its dashboard shows that command.
func startInFolder(t *testing.T, program string, args ...string) {
	t.Helper()
	p := procs.New(t, "./"+filepath.Base(program), args...)
	p.Dir = filepath.Dir(program)
	p.MustStart()
}

// The buttons of the demo break each node in each way, and the counter stays exact.
func TestDashboard_Demo(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 2)
	t.Setenv("TMPDIR", t.TempDir()) // the demo is killed, and cannot delete its data
	startInFolder(t, binary, "demo", "--http", addrs[0], "--resp", addrs[1])
	browse(t, browser, "demo", addrs[0])
}

func TestDashboard_KeysAndMembers(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 3*clusterSize)
	pages, resps, peers := addrs[:clusterSize], addrs[clusterSize:2*clusterSize], addrs[2*clusterSize:]
	backups := filepath.Join(filepath.Dir(binary), "backups") // the nodes get a relative path, since the manual has a picture of it
	t.Cleanup(func() { _ = os.RemoveAll(backups) })
	for i := range clusterSize {
		startInFolder(t, binary, "serve", "--name", fmt.Sprint("n", i+1), "--data-dir", t.TempDir(),
			"--http", pages[i], "--resp", resps[i], "--peer", peers[i], "--join", strings.Join(peers, ","), "--backup-to", "backups", "--backup-every", "1s")
	}
	mustInit(t, binary, resps[0])
	browse(t, browser, "cluster", pages[0], filepath.Dir(binary), backups)
}

// An observer is listed last, and its end is no alarm.
func TestDashboard_Observers(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 4)
	procs.Start(t, binary, procs.Serve{Dir: t.TempDir(), HTTP: addrs[0], Peer: addrs[1], Join: addrs[1:2]}.Args("--name", "n1")...).MustInit(addrs[0])
	observer := procs.Start(t, binary, procs.Serve{Dir: t.TempDir(), HTTP: addrs[2], Peer: addrs[3], Join: addrs[1:2]}.Args("--name", "app1", "--never-vote")...)
	browse(t, browser, "observers", addrs[0], fmt.Sprint(observer.PID()))
}

func TestDashboard_OwnServiceWithLogin(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 3)
	bank := procs.MustBuild(t, "..", "./examples/bank")
	dir := filepath.Dir(bank)
	secret, err := exec.Command(binary, "secret").Output()
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "cluster.secret"), secret, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	startInFolder(t, bank, "dev", "--name", "n1", "--http", addrs[0], "--resp", addrs[1], "--peer", addrs[2], "--secret-file", "cluster.secret")
	browse(t, browser, "service", addrs[0], dir, addrs[1])
}

func TestDashboard_DataOfAComposedService(t *testing.T) {
	browser, addrs := needBrowser(t), testkit.FreeAddrs(t, 3)
	tenants := procs.MustBuild(t, "..", "./web/testdata/tenants")
	startInFolder(t, tenants, "dev", "--name", "n1", "--http", addrs[0], "--resp", addrs[1], "--peer", addrs[2])
	browse(t, browser, "tables", addrs[0])
}
