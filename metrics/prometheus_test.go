package metrics_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

// prometheus is a server that scrapes nodes with the files in deploy. Its alerts fire at once. Its targets have a label
// cluster, as is common.
type prometheus struct {
	t    *testing.T
	addr string
}

func startPrometheus(t *testing.T, targets []string) prometheus {
	dir, addr := t.TempDir(), testkit.FreeAddr(t)
	config := regexp.MustCompile(`targets: .*`).ReplaceAllString(readFile(t, "../deploy/prometheus/prometheus.yaml"),
		"targets: ['"+strings.Join(targets, "', '")+"']\n        labels: {cluster: production}")
	rules := regexp.MustCompile(`for: \w+`).ReplaceAllString(readFile(t, "../deploy/prometheus/alerts.yaml"), "for: 0s")
	for name, text := range map[string]string{"prometheus.yaml": strings.ReplaceAll(config, "15s", "1s"), "alerts.yaml": rules} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	server := exec.CommandContext(t.Context(), "prometheus", "--config.file=prometheus.yaml", "--storage.tsdb.path=data", "--web.listen-address="+addr)
	server.Dir = dir
	procs.KillWithParent(server)
	if err := server.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = server.Wait() }) // it is killed
	return prometheus{t, addr}
}

// query returns the labels of each series of an expression.
func (p prometheus) query(expression string) (series []struct{ Metric map[string]string }, err error) {
	answer, err := http.PostForm("http://"+p.addr+"/api/v1/query", url.Values{"query": {expression}})
	if err != nil {
		return nil, err
	}
	defer answer.Body.Close()
	var body struct {
		Data struct {
			Result []struct{ Metric map[string]string }
		}
		Error string
	}
	if err = json.NewDecoder(answer.Body).Decode(&body); err == nil && body.Error != "" {
		err = fmt.Errorf("%s: %s", expression, body.Error)
	}
	return body.Data.Result, err
}

// await calls do until an expression has a result.
func (p prometheus) await(expression string, do func()) {
	p.t.Helper()
	testkit.WaitFor(p.t, expression, func() error {
		do()
		series, err := p.query(expression)
		if err == nil && len(series) == 0 {
			time.Sleep(200 * time.Millisecond)
			firing, _ := p.query("ALERTS")
			err = fmt.Errorf("it has no result; these alerts fire: %v", firing)
		}
		return err
	})
}

func promtool(t *testing.T, input string, args ...string) {
	t.Helper()
	tool := exec.Command("promtool", args...)
	tool.Stdin = strings.NewReader(input)
	if out, err := tool.CombinedOutput(); err != nil {
		t.Errorf("promtool %s: %v\n%s", args, err, out)
	}
}

func (m *machine) serve(t *testing.T, addr string) {
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	go m.api.Serve(listener)
}

// No alert fires in a healthy cluster, and each one does after its fault.
func TestPrometheus_EachAlertFires(t *testing.T) {
	if !testkit.Soaking() {
		t.Skip("waits for each alert: runs with -tags=long,soak")
	}
	testkit.Program(t, "prometheus")
	testkit.Program(t, "promtool")
	machines := startCluster(t, onlyN2BacksUp)
	n1, n2, n3 := machines[0], machines[1], machines[2]
	working := node.BackupStatus{Member: "n2", Last: time.Now(), Archived: time.Now()}
	n2.backups.Store(&working)
	targets := []string{testkit.FreeAddr(t), testkit.FreeAddr(t), testkit.FreeAddr(t)}
	for i, m := range machines {
		m.serve(t, targets[i])
	}
	promtool(t, n1.request("GET", "/metrics", ""), "check", "metrics")
	promtool(t, "", "check", "config", "../deploy/prometheus/prometheus.yaml") // with its rules
	promtool(t, "", "test", "rules", "testdata/alerts_test.yaml")
	p := startPrometheus(t, targets)

	// Errors do not matter below: what was tried is repeated until the alert fires.
	write := func(n int, options ...quorate.Option) {
		for range n {
			_, _ = quorate.Do(t.Context(), n1, kv.Inc{Key: "hits"}, options...)
		}
	}
	p.await(`count(rate(quorate_raft_commit_index[1m]) > 0) == 3 and absent(ALERTS)`, func() { write(1) })
	for _, query := range panelQueries(t) {
		p.await(strings.NewReplacer("$job", "quorate", "$__rate_interval", "1m").Replace(query.Expr), func() {})
	}

	// The tests of package node cause these conditions, and TestPrometheus_EachKindOfConcern continues from their metric.
	provoked := []string{"NoNodeServes", "MembersDiffer", "DiskExhausted", "MigrationBlocked", "MigrationWaiting", "RunawayCalls", "UpgradeDue"}
	provoked = append(provoked, "DuplicateKeys", "TableOmitted", "InvalidRows", "SizeLimitsDiffer", "ClockAhead", "VoteKept", "AnswersRemembered")
	provoke := func(alert string, fault func()) {
		t.Helper()
		p.await(`ALERTS{alertname="`+alert+`", alertstate="firing"}`, fault)
		provoked = append(provoked, alert)
	}
	observer := startMachine(t, n1.network, "app", []string{"n1:7302"}, onlyN2BacksUp, func(c *node.Config) { c.NeverVote = true })
	provoke("ObserverImpaired", func() { observer.clockOffset.Store(int64(5 * time.Second)) })
	observer.stop()
	p.await(`count(quorate_members{role="observer", reached="false"} == 1) == 3 and absent(ALERTS)`, func() {})
	provoke("ClocksApart", func() { n3.clockOffset.Store(int64(5 * time.Second)) })
	provoke("CertificateExpires", func() { n2.certificateAge.Store(int64(88 * 24 * time.Hour)) })
	provoke("JobFailing", func() { _ = n1.breakTrigger(t.Context(), true) })
	p.await(`absent(ALERTS{alertname="JobFailing"})`, func() { _ = n1.breakTrigger(t.Context(), false) })
	long := time.Now().Add(-3 * time.Hour)
	for alert, backups := range map[string]node.BackupStatus{
		"BackupOld":          {Member: "n2", Last: long},
		"BackupFailing":      {Member: "n2", Last: working.Last, Error: "access denied"},
		"BackupLogBehind":    {Member: "n2", Last: working.Last, Archived: long},
		"BackupsLost":        {Member: "n2", Last: working.Last, Lost: working.Last},
		"BackupRefused":      {Member: "n2", Last: working.Last, Error: "it is taken", Refused: true},
		"NobodyMakesBackups": {},
	} {
		provoke(alert, func() { n2.backups.Store(&backups) })
		p.await(`absent(ALERTS{alertname=~".*Backup.*"})`, func() { n2.backups.Store(&working) })
	}
	provoke("DiskFull", func() { n3.disk.TestingSetDiskUsage(vfs.DiskUsage{TotalBytes: 100e9, AvailBytes: 900e6}) })
	delaySyncs := func(delay time.Duration) {
		for _, m := range machines { // if only the leader were slow, it would hand over
			m.syncDelay.Store(int64(delay))
		}
	}
	delaySyncs(300 * time.Millisecond)
	provoke("DiskSlow", func() { write(1) })
	provoke("OutcomesUnknown", func() {
		write(1) // the next call waits for no earlier entry
		impatient, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
		defer cancel()
		_, _ = quorate.Do(impatient, n1, kv.Inc{Key: "hits"})
	})
	delaySyncs(0)
	provoke("LeaderChanges", func() { _, _ = n1.MakeLeader(t.Context(), "n2"), n1.MakeLeader(t.Context(), "n1") })
	verify := func() {
		impatient, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		_, _ = n1.Verify(impatient)
	}
	memdisk.Overwrite(t, n2.disk, "data", "node.json")
	provoke("DataRepaired", verify)
	for _, alert := range []string{"VerificationOverdue", "ComparisonOverdue"} {
		provoke(alert, func() { n1.clockOffset.Add(int64(2 * time.Hour)) })
	}
	n1.clockOffset.Store(0)
	testkit.WaitFor(t, "a backup, which flushes the state to its files", func() error { return n1.Backup(t.Context(), io.Discard) })
	n3.stop()
	for _, alert := range []string{"NodeDown", "MemberUnreached", "NothingMayFail"} {
		provoke(alert, func() {})
	}
	provoke("FollowerBehind", func() { write(2000) })
	n2.stop()
	provoke("NoMajority", func() {})
	provoke("NoLeader", func() {})
	memdisk.Overwrite(t, n1.disk, "data", "state-*", "*.sst")
	provoke("DataDamaged", verify)
	startMachine(t, n1.network, "alone", nil, onlyN2BacksUp).serve(t, targets[2])
	provoke("TwoClusters", func() {})
	provoke("NodeNotReady", func() {})
	n1.stop() // the last node that knows of a schedule
	provoke("BackupsSwitchedOff", func() {})

	for _, rule := range regexp.MustCompile(`alert: (\w+)`).FindAllStringSubmatch(readFile(t, "../deploy/prometheus/alerts.yaml"), -1) {
		if !slices.Contains(provoked, rule[1]) {
			t.Errorf("%s was not provoked", rule[1])
		}
	}
}
