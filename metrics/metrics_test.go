package metrics_test

import (
	"encoding/json"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
)

func (m *machine) request(method, path, body string, header ...string) string {
	r, w := httptest.NewRequest(method, path, strings.NewReader(body)), httptest.NewRecorder()
	for i := 0; i < len(header); i += 2 {
		r.Header.Set(header[i], header[i+1])
	}
	m.api.Handler().ServeHTTP(w, r)
	return w.Body.String()
}

// presetWriter is like gin's NoRoute: its status is 404 unless the handler sets another.
type presetWriter struct {
	http.ResponseWriter
	status int
}

func (w *presetWriter) WriteHeader(status int) { w.status = status }

func TestHandler_SetsItsStatus(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := &presetWriter{httptest.NewRecorder(), http.StatusNotFound}
		startCluster(t, func(*node.Config) {})[0].api.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/metrics", nil))
		if w.status != http.StatusOK {
			t.Errorf("the status is %d", w.status)
		}
	})
}

// scrape returns the value of each series.
func (m *machine) scrape(t *testing.T) map[string]float64 {
	t.Helper()
	time.Sleep(time.Second) // scrapes share their result for a moment
	series := make(map[string]float64)
	for line := range strings.Lines(m.request("GET", "/metrics", "")) {
		if line[0] == '#' {
			continue
		}
		at := strings.LastIndexByte(line, ' ')
		value, err := strconv.ParseFloat(strings.TrimSpace(line[at+1:]), 64)
		if err != nil {
			t.Fatalf("%s: %v", line, err)
		}
		series[line[:at]] = value
	}
	return series
}

func (m *machine) mustHave(t *testing.T, want map[string]float64) {
	t.Helper()
	series := m.scrape(t)
	for name, value := range want {
		if got, ok := series["quorate_"+name]; !ok || got != value {
			t.Errorf("%s has %s %v (exported: %v), want %v", m.name, name, got, ok, value)
		}
	}
}

func TestHandler_CountsWhatHappened(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines := startCluster(t)
		leader, follower := machines[0], machines[1]
		time.Sleep(time.Second) // until all know the leader
		for range 3 {
			follower.request("POST", "/inc", `{"key":"hits"}`)
		}
		follower.request("POST", "/get", `{"key":"missing"}`)
		leader.request("POST", "/put", `{"key":"brief","value":1,"ttl":1}`, "Idempotency-Key", "once")
		leader.Execute(t.Context(), []quorate.Call{{Name: "NO SUCH NAME"}})
		machines[2].clockOffset.Store(int64(-3 * time.Second))
		follower.mustHave(t, map[string]float64{
			`calls_total{api="http",operation="INC",outcome="ok"}`:      3,
			`calls_total{api="http",operation="GET",outcome="refused"}`: 1,
			`calls_total{api="resp",operation="CAS",outcome="unknown"}`: 0,
			`call_duration_seconds_count{api="http",kind="write"}`:      3,
			`call_duration_seconds_count{api="http",kind="read"}`:       1,
			`forwarded_calls_total{result="ok"}`:                        3,
			`clock_offset_seconds{member="n3"}`:                         -3,
			`clock_offset_seconds{member="n1"}`:                         0,
			`server_is_leader`:                                          0,
			`server_has_leader`:                                         1,
			`server_ready`:                                              1,
			`failure_tolerance`:                                         1,
			`remembered_calls`:                                          1,
			`disk_free_bytes`:                                           90e9,
		})
		leader.mustHave(t, map[string]float64{
			`calls_total{api="peer",operation="INC",outcome="ok"}`:        3,
			`calls_total{api="go",operation="(other)",outcome="refused"}`: 1,
			`entry_calls_sum`:  4,
			`keys_ended_total`: 1,
			`server_is_leader`: 1,
		})

		machines[2].stop()
		time.Sleep(time.Second)
		lag := leader.scrape(t)[`quorate_follower_lag_entries{member="n3"}`]
		for range 5 {
			leader.request("POST", "/inc", `{"key":"hits"}`)
		}
		leader.mustHave(t, map[string]float64{`failure_tolerance`: 0, `members{reached="false",role="voter"}`: 1, `follower_lag_entries{member="n3"}`: lag + 5})

		follower.stop()
		leader.request("POST", "/inc", `{"key":"hits"}`) // it is in the log of the leader
		leader.request("POST", "/inc", `{"key":"hits"}`)
		leader.mustHave(t, map[string]float64{
			`calls_total{api="http",operation="INC",outcome="unknown"}`:     1,
			`calls_total{api="http",operation="INC",outcome="not_applied"}`: 1,
			`failure_tolerance`: -1,
			`server_ready`:      0,
		})
	})
}

// An observer that is gone causes no item on which an alert could fire.
func TestHandler_Observers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startCluster(t)[0]
		observer := startMachine(t, leader.network, "app", []string{"n1:7302"}, func(c *node.Config) { c.NeverVote = true })
		if err := observer.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		observer.mustHave(t, map[string]float64{`server_is_observer`: 1, `server_ready`: 1})
		leader.mustHave(t, map[string]float64{
			`server_is_observer`: 0, `members{reached="true",role="observer"}`: 1, `members{reached="true",role="learner"}`: 0,
		})
		observer.stop()
		leader.mustHave(t, map[string]float64{
			`members{reached="false",role="observer"}`: 1, `members{reached="false",role="learner"}`: 0, `failure_tolerance`: 1,
		})
		for series, value := range leader.scrape(t) {
			if strings.HasPrefix(series, "quorate_attention") && value > 0 {
				t.Errorf("%s is %v", series, value)
			}
		}
	})
}

// The next leader never hears from the lost one, and 0 would say that it answers.
func TestHandler_LostLeader_HasNoContact(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines := startCluster(t)
		machines[0].stop()
		time.Sleep(10 * time.Second)
		for _, m := range machines[1:] {
			if seconds, ok := m.scrape(t)[`quorate_follower_contact_seconds{member="n1"}`]; ok && seconds < 5 {
				t.Errorf("%s had contact %v s ago", m.name, seconds)
			}
		}
	})
}

// Every node has the metrics of the backups, also while a follower makes them, and while no member does.
func TestHandler_Backups(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines := startCluster(t, onlyN2BacksUp)
		leader, onDuty := machines[0], machines[1]
		last, archived := time.Now().Add(-time.Hour), time.Now()
		onDuty.backups.Store(&node.BackupStatus{Member: "n2", Last: last, Archived: archived, Failures: 3, Error: "it is taken", Refused: true})
		want := map[string]float64{
			"backup_last_success_timestamp_seconds": float64(last.Unix()), "backup_log_archived_timestamp_seconds": float64(archived.Unix()),
			"backup_has_member": 1, "backup_failing": 1, "backup_refused": 1,
		}
		leader.mustHave(t, want)
		onDuty.mustHave(t, map[string]float64{"backup_failures_total": 3})
		onDuty.stop()
		want["backup_has_member"], want["backup_refused"] = 0, 0
		leader.mustHave(t, want)
	})
}

func TestHandler_CountsSnapshots(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines := startCluster(t, func(c *node.Config) { c.SnapshotEntries, c.TrailingEntries = 10, 1 })
		for range 30 {
			if _, err := quorate.Do(t.Context(), machines[0], kv.Inc{Key: "hits"}); err != nil {
				t.Fatal(err)
			}
		}
		time.Sleep(time.Second)
		late := startMachine(t, machines[0].network, "n4", []string{"n1:7302"})
		if err := late.Ready(t.Context()); err != nil {
			t.Fatal(err)
		}
		leader, joined := machines[0].scrape(t), late.scrape(t)
		for name, value := range map[string]float64{
			"taken": leader[`quorate_snapshots_total{what="taken"}`], "sent": leader[`quorate_snapshots_total{what="sent"}`],
			"received": joined[`quorate_snapshots_total{what="received"}`], "leaders": joined["quorate_server_leader_changes_seen_total"],
			"syncs": leader["quorate_wal_sync_duration_seconds_count"], "log": leader["quorate_wal_bytes"], "state": leader["quorate_state_disk_bytes"],
			"rounds": leader["quorate_read_round_duration_seconds_count"], "connections": leader[`quorate_connections{api="peer"}`],
		} {
			if value == 0 {
				t.Errorf("%s is 0", name)
			}
		}
	})
}

// A follower passes the trace id on, since the leader knows what took the time.
func TestSlowCall_IsLoggedWithItsTrace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var log testkit.Buffer
		machines := startCluster(t, func(c *node.Config) { c.Log = slog.New(slog.NewTextHandler(&log, nil)) })
		machines[0].syncDelay.Store(int64(200 * time.Millisecond))
		const id = "4bf92f3577b34da6a3ce929d0e0e4736"
		for _, trace := range []string{id, strings.Repeat("0", 32), strings.ToUpper(id), "short"} {
			time.Sleep(time.Second)
			if answer := machines[1].request("POST", "/inc", `{"key":"hits"}`, "traceparent", "00-"+trace+"-00f067aa0ba902b7-01"); !strings.Contains(answer, "revision") {
				t.Errorf("with the trace id %s the answer is %s", trace, answer)
			}
		}
		if text := log.String(); strings.Count(text, "a call was slow") != 4 || strings.Count(text, "trace=") != 1 || !strings.Contains(text, "trace="+id) {
			t.Errorf("the log is\n%s", text)
		}
	})
}

var (
	selector = regexp.MustCompile(`\b((?:quorate|process)_[a-z_]+)(?:\{([^}]*)\})?`)
	matcher  = regexp.MustCompile(`(\w+)(=|!=)"([^"]*)"`)
	grouping = regexp.MustCompile(`by \(([^)]*)\)`)
	template = regexp.MustCompile(`\{\{ ?(?:\$labels\.)?(\w+) ?\}\}`)
)

// Each name, label and value in deploy is one that a leader exports, and so is each name in docs/operate/monitoring.md.
func TestDeploy_UsesWhatIsExported(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		leader := startCluster(t)[0]
		leader.certificateAge.Store(int64(88 * 24 * time.Hour)) // for an item about the node itself
		series := leader.scrape(t)
		exported := func(name, label string) bool {
			for s := range series {
				if (s == name || strings.HasPrefix(s, name+"{")) && strings.Contains(s, label) {
					return true
				}
			}
			return strings.HasPrefix(name, "process_") && runtime.GOOS != "linux"
		}
		for _, expression := range expressions(t) {
			labels := grouping.FindAllStringSubmatch(expression, -1)
			labels = append(labels, template.FindAllStringSubmatch(expression, -1)...)
			for _, s := range selector.FindAllStringSubmatch(expression, -1) {
				wanted := []string{""}
				for _, m := range matcher.FindAllStringSubmatch(s[2], -1) {
					wanted = append(wanted, strings.TrimSuffix(m[1]+`="`+m[3]+`"`, `""`))
				}
				for _, list := range labels {
					for label := range strings.SplitSeq(list[1], ", ") {
						wanted = append(wanted, label+"=")
					}
				}
				for _, label := range wanted {
					if !strings.HasPrefix(label, "job=") && label != "instance=" && !exported(s[1], label) {
						t.Errorf("%s\nneeds %s{%s}", expression, s[1], label)
					}
				}
			}
		}
		names := regexp.MustCompile(`\bquorate_\w+`).FindAllString(readFile(t, "../docs/operate/monitoring.md"), -1)
		if len(names) == 0 {
			t.Error("docs/operate/monitoring.md names no metric")
		}
		for _, name := range names {
			if !exported(name, "") && !exported(name+"_count", "") {
				t.Errorf("docs/operate/monitoring.md names %s, which is not exported", name)
			}
		}
	})
}

// panelQueries returns the queries of the Grafana dashboard.
func panelQueries(t *testing.T) (queries []struct{ Expr, LegendFormat string }) {
	var dashboard struct {
		Panels []struct {
			Targets []struct{ Expr, LegendFormat string }
		}
	}
	if err := json.Unmarshal([]byte(readFile(t, "../deploy/grafana/quorate.json")), &dashboard); err != nil {
		t.Fatal(err)
	}
	for _, panel := range dashboard.Panels {
		queries = append(queries, panel.Targets...)
	}
	return queries
}

// expressions returns those of the alerts and the panels, each with the text that shows its labels.
func expressions(t *testing.T) (all []string) {
	for _, rule := range regexp.MustCompile(`(?s)expr: ([^\n]*).*?summary: ([^\n]*)`).FindAllStringSubmatch(readFile(t, "../deploy/prometheus/alerts.yaml"), -1) {
		all = append(all, rule[1]+" "+rule[2])
	}
	for _, query := range panelQueries(t) {
		all = append(all, query.Expr+" "+query.LegendFormat)
	}
	if len(all) < 25 {
		t.Fatalf("there are only %d expressions", len(all))
	}
	return all
}

func TestMetrics_FailingTrigger(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		machines := startCluster(t)
		for _, want := range []float64{1, 0} {
			if err := machines[0].breakTrigger(t.Context(), want == 1); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2500 * time.Millisecond)
			for _, m := range machines {
				if got := m.scrape(t)[`quorate_jobs_failing{kind="trigger"}`]; got != want {
					t.Errorf("%s reports %v failing triggers, want %v", m.name, got, want)
				}
			}
			if got := machines[0].scrape(t)[`quorate_job_failures_total{kind="trigger"}`]; got != 7 { // each scrape takes a second
				t.Errorf("the leader has counted %v failures, want 7", got)
			}
		}
	})
}
