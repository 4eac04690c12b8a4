//go:build long

package chaos

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

const (
	depotSource = "./testdata/depot"
	// migrated makes the program depot its second release.
	migrated = "MIGRATED=true"
)

// buildDepot builds the program depot with the library of a release.
func buildDepot(t *testing.T, r testkit.Release) string {
	raw := "raw_released.go"
	if _, err := os.Stat(filepath.Join(r.Source(t), "migrate", "v010")); err == nil {
		raw = "raw.go"
	}
	options := "options_released.go"
	if _, err := os.Stat(filepath.Join(r.Source(t), "cli", "kvcli")); err == nil {
		options = "options.go"
	}
	return r.Build(t, filepath.Join(depotSource, "main.go"), filepath.Join(depotSource, raw), filepath.Join(depotSource, options))
}

// lived is a cluster of the program depot that is set up as the manual advises for production: three named voters
// with a secret and scheduled backups, and an observer.
type lived struct {
	*cluster
	scriptRunner
	test *testing.T
	// waitsForArchive is true if the nodes do not archive their log when they stop.
	waitsForArchive bool
	// needsInit is true until startAll has founded the cluster.
	needsInit bool
}

// live returns a stopped cluster that has seen all writes of life.txt. The program is built with the library of a
// release, or with the current library if the release is the zero Release.
func live(t *testing.T, program string, release testkit.Release) *lived {
	c := &cluster{t: t, dir: filepath.Join(t.TempDir(), "cluster"), http: newClient(testkit.Timeout)}
	c.must(os.Mkdir(c.dir, 0o700))
	t.Cleanup(c.close)
	l := &lived{cluster: c, test: t, waitsForArchive: release.Name == "v0.4.0"}
	l.scriptRunner = scriptRunner{on: c, program: program, variables: make(map[string]string)}
	l.configure(release.Name == "" || release.HasObservers())
	l.needsInit = hasInit(t, program)
	l.startAndAwaitBackup()
	for _, line := range readScript(t, "testdata/depot/life.txt") {
		switch line.text {
		case "migrate-cluster":
			l.migrate()
		case "restore-cluster":
			l.restore()
		default:
			l.scriptRunner.run(line).mustBeAsDescribed(t)
		}
	}
	if t.Failed() {
		t.FailNow()
	}
	l.stopAndArchive("after-restore")
	c.must(os.CopyFS(l.path("archive"), os.DirFS(l.path("backups"))))
	return l
}

func (l *lived) path(name string) string { return filepath.Join(l.dir, name) }

// configure creates the secret, and the settings of the nodes and their clients.
func (l *lived) configure(withObserver bool) {
	secret := filepath.Join(l.test.TempDir(), "cluster.secret")
	l.must(os.WriteFile(secret, []byte(l.output("secret")), 0o600))
	voters := testkit.FreeAddrs(l.t, clusterSize)
	peers := voters
	if withObserver {
		peers = append(slices.Clone(voters), testkit.FreeAddr(l.t))
	}
	for i, peer := range peers {
		dir := l.path(fmt.Sprint("node", i))
		p := &process{
			index: i, program: l.program, log: dir + ".log",
			env: []string{"DEPOT_SECRET_FILE=" + secret, "DEPOT_BACKUP_TO=" + l.path("backups"), fmt.Sprint("DEPOT_NAME=n", i)},
			config: nodeConfig{
				Dir: dir, HTTP: testkit.FreeAddr(l.t), RESP: testkit.FreeAddr(l.t), Peer: peer, Join: voters,
				ElectionTimeout: time.Second, SnapshotEntries: 32, TrailingEntries: 4096,
			},
		}
		if i >= clusterSize {
			p.env = append(p.env, "DEPOT_NEVER_VOTE=true")
		}
		l.nodes = append(l.nodes, p)
	}
	// The commands go to the last node, which is the observer if there is one.
	addr := l.nodes[len(l.nodes)-1].config.RESP
	l.env = []string{"DEPOT_SECRET_FILE=" + secret, "DEPOT_ADDR=" + addr, "DEPOT_TIMEOUT=" + testkit.Timeout.String()}
	l.variables["HTTP"] = l.nodes[0].config.HTTP
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM([]byte(l.output("ca")))
	l.https = &http.Client{Transport: &http.Transport{TLSClientConfig: &tls.Config{RootCAs: roots}, DisableKeepAlives: true}}
}

// output runs a command that must succeed.
func (l *lived) output(words ...string) string {
	l.t.Helper()
	exit, out, log := l.execute(words...)
	if exit != 0 {
		l.t.Fatalf("%s: exit code %d: %s", words, exit, log)
	}
	return out
}

func (l *lived) startAll() {
	l.t.Helper()
	for i := range l.nodes {
		l.start(i)
	}
	if l.needsInit {
		l.output("init")
		l.needsInit = false
	}
	for i := range l.nodes {
		l.waitReady(i)
	}
	testkit.WaitFor(l.t, "three members vote", func() error {
		if members := l.output("members", "--wait", "healthy", "-o", "json"); strings.Count(members, `"voter":true`) != clusterSize {
			return errors.New(members)
		}
		return nil
	})
}

// startAndAwaitBackup starts a new cluster, and waits for its first backup. Only the log after a backup is archived.
func (l *lived) startAndAwaitBackup() {
	l.t.Helper()
	count := func() int {
		found, err := filepath.Glob(l.path("backups/*.qbk"))
		l.must(err)
		return len(found)
	}
	before := count()
	l.startAll()
	l.output("inc", "starts") // a cluster without data has no backup
	testkit.WaitFor(l.t, "the first backup", func() error {
		if count() == before {
			return os.ErrNotExist
		}
		return nil
	})
}

// migrate restarts the nodes with the second release of the program, and waits for its migrations and its index.
func (l *lived) migrate() {
	l.t.Helper()
	l.killAll()
	l.env = append(l.env, migrated)
	for _, p := range l.nodes {
		p.env = append(p.env, migrated)
	}
	l.startAll()
	l.output("tag", "migrated")
	testkit.WaitFor(l.t, "the migrations end", func() error {
		if status := l.output("status", "-o", "json"); strings.Contains(status, `"migrations"`) || strings.Contains(status, `"indexes"`) {
			return errors.New(status)
		}
		return nil
	})
}

// restore replaces the cluster with a new one from the scheduled backups.
func (l *lived) restore() {
	l.t.Helper()
	l.stopAndArchive("before-restore")
	for _, p := range l.nodes {
		l.must(os.RemoveAll(p.config.Dir))
	}
	l.output("restore", "backups", "--data-dir", l.nodes[0].config.Dir)
	l.startAndAwaitBackup()
}

// stopAndArchive stops all nodes, so that the scheduled backups have the last key that was written.
func (l *lived) stopAndArchive(key string) {
	l.t.Helper()
	isArchived := func() bool { return strings.Contains(l.output("backup", "rows", "backups"), key) }
	const archiveEvery = time.Minute
	for end := time.Now().Add(archiveEvery + testkit.Timeout); l.waitsForArchive && !isArchived() && time.Now().Before(end); {
		time.Sleep(3 * time.Second)
	}
	for _, p := range l.nodes {
		l.must(p.terminate())
	}
	for _, p := range l.nodes {
		l.must(p.awaitEnd())
	}
	if !isArchived() {
		l.t.Fatalf("the scheduled backups lack the key %s", key)
	}
}

// examine starts the nodes with a program, and runs a script with it. Then it puts back all files as they were.
func (l *lived) examine(program string, script []toolLine) (results []toolResult) {
	l.t.Helper()
	saved := l.test.TempDir()
	l.must(os.CopyFS(saved, os.DirFS(l.dir)))
	l.program = program
	l.variables["PROGRAM"] = program
	for _, p := range l.nodes {
		p.program = program
	}
	l.startAll()
	for _, line := range script {
		results = append(results, l.scriptRunner.run(line))
	}
	l.killAll()
	for _, p := range l.nodes {
		if log, err := os.ReadFile(p.log); err != nil || strings.Contains(string(log), "panic") {
			l.t.Errorf("node %d has panicked (%v):\n%s", p.index, err, log)
		}
	}
	l.must(os.RemoveAll(l.dir))
	l.must(os.CopyFS(l.dir, os.DirFS(saved)))
	return results
}
