//go:build linux && soak

package check

import (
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

const patroniTTL = 20 * time.Second // the least that Patroni accepts

// startPatroni runs a PostgreSQL server under Patroni, and returns a function that reads a path of its API.
func startPatroni(t *testing.T, c *cluster, name string) (*procs.Child, func(path string) func() string) {
	programs, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb")
	if len(programs) == 0 {
		testkit.SkipMissing(t, "Debian's PostgreSQL is not installed")
	}
	dir, err := os.MkdirTemp("", "patroni") // another user cannot enter t.TempDir
	must(t, err)
	t.Cleanup(func() { os.RemoveAll(dir) })
	api := testkit.FreeAddr(t)
	config := fmt.Sprintf(`{scope: t, name: %s, restapi: {listen: %q, connect_address: %[2]q}, etcd3: {hosts: %q},
 bootstrap: {dcs: {ttl: %d, loop_wait: 2, retry_timeout: 8}, initdb: [no-sync]},
 postgresql: {listen: %q, connect_address: %[5]q, data_dir: %s/data, pgpass: %[6]s/pass, parameters: {unix_socket_directories: %[6]s},
  bin_dir: %s, basebackup: {checkpoint: fast}, authentication: {superuser: {username: postgres}, replication: {username: copy, password: test}}}}`,
		name, api, strings.Join(c.gateways, ","), patroniTTL/time.Second, testkit.FreeAddr(t), dir, filepath.Dir(programs[0]))
	args := []string{testkit.Program(t, "patroni"), writeFile(t, dir, "patroni.yml", config)}
	if os.Geteuid() == 0 { // PostgreSQL refuses to run as root
		must(t, exec.Command("chown", "postgres", dir).Run())
		args = append([]string{"setpriv", "--reuid", "postgres", "--regid", "postgres", "--clear-groups", "--pdeathsig", "TERM"}, args...)
	}
	patroni := procs.New(t, args[0], args[1:]...)
	patroni.Dir = dir
	patroni.Env = []string{"PATH=/usr/bin:/bin"}
	patroni.MustStart()
	t.Cleanup(func() { _ = patroni.Stop(testkit.Timeout) }) // PostgreSQL would outlive a kill
	return patroni, func(path string) func() string {
		return func() string {
			body, err := procs.Get(t.Context(), http.DefaultClient, "http://"+api+path)
			if err != nil {
				return "failed: " + err.Error()
			}
			return string(body)
		}
	}
}

func TestPatroni(t *testing.T) {
	c, ctx := startExample(t, 3), t.Context()
	client := dial(t, c.endpoints...)
	lock := func() string {
		got, err := client.Get(ctx, "/service/t/leader")
		must(t, err)
		return fmt.Sprint(got.Kvs)
	}
	const running = `^\{"state": "running"`
	primary, first := startPatroni(t, c, "p1")
	await(t, `"p1"`, lock)
	_, second := startPatroni(t, c, "p2")
	await(t, running, second("/replica"))

	held := lock()
	c.killLeader()
	time.Sleep(patroniTTL + 2*time.Second)
	await(t, running+`.*"timeline": 1,`, first("/primary"))
	if now := lock(); now != held {
		t.Errorf("the lock has changed from %s to %s", held, now)
	}
	primary.MustStopCleanly()
	await(t, running, second("/primary"))
}
