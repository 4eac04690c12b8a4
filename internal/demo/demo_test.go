package demo_test

import (
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/demo"
	"github.com/quorate/quorate/internal/ops/monitor"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/values"
)

type run struct {
	*testing.T
	*demo.Cluster
}

func withDemo(t *testing.T, f func(r run)) {
	synctest.Test(t, func(t *testing.T) {
		cluster, err := demo.Start(t.Context(), demo.Config{Service: kv.Service, Dir: "demo", Disk: vfs.NewMem(), Log: slog.New(slog.DiscardHandler)})
		if err != nil {
			t.Fatal(err)
		}
		defer cluster.Close()
		time.Sleep(time.Second)
		f(run{t, cluster})
	})
}

func (r run) act(action, target string, then time.Duration) {
	r.Helper()
	if err := r.Act(r.Context(), action, target); err != nil {
		r.Fatalf("%s %s: %v", action, target, err)
	}
	time.Sleep(then)
}

// await waits until a condition holds.
func (r run) await(what string, holds func() bool) {
	r.Helper()
	for end := time.Now().Add(time.Minute); !holds(); time.Sleep(100 * time.Millisecond) {
		if time.Now().After(end) {
			r.Fatalf("%s: not within a minute: %s, %+v", what, r.Status(r.Context()).Summary, r.Report())
		}
	}
}

func (r run) awaitCounting() {
	r.Helper()
	before := r.Report().Acknowledged
	r.await("the clients count", func() bool { return r.Report().Acknowledged > before+50 })
}

// awaitHealthy returns the name of the leader.
func (r run) awaitHealthy() (leader string) {
	r.Helper()
	r.await("all is well", func() bool {
		status := r.Status(r.Context())
		for _, m := range status.Members {
			if monitor.RoleOf(status, m) == "leader" {
				leader = m.Name
			}
		}
		return len(status.Members) == 3 && status.Tolerance() == 1 && leader != ""
	})
	return leader
}

func TestCluster_FaultsOfTheLeader_LoseNothing(t *testing.T) {
	testkit.Long(t)
	withDemo(t, func(r run) {
		for _, fault := range []string{"pause", "cut", "kill", "wipe"} {
			leader := r.awaitHealthy()
			r.act(fault, leader, 0)
			r.awaitCounting()
			if status := r.Status(r.Context()); fault != "wipe" && status.Tolerance() != 0 {
				r.Errorf("after %s: %s", fault, status.Summary)
			}
			r.act("heal", leader, 0)
		}
		r.awaitHealthy()
		for _, name := range []string{"n1", "n2", "n3"} {
			r.act("kill", name, 0)
		}
		if err := r.Act(r.Context(), "wipe", "n1"); quorate.CodeOf(err) != quorate.CodeConflict {
			r.Errorf("a wipe without the others returns %v", err)
		}
		if status := r.Status(r.Context()); status.Summary != "0 of 3 voters answer: there is no majority" || len(status.Attention) == 0 {
			r.Errorf("without any node: %s, with the concerns %v", status.Summary, status.Attention)
		}
		for _, name := range []string{"n1", "n2", "n3"} {
			r.act("heal", name, 0)
		}
		r.awaitCounting()
		r.act("pause", "clients", 0)
		r.await("each node has all increments", func() bool {
			report := r.Report()
			for _, n := range report.Nodes {
				if n.Stored == nil || *n.Stored != report.Acknowledged {
					return false
				}
			}
			return report.Waiting == 0
		})
		if report := r.Report(); report.Lost != 0 || report.Doubled != 0 || report.Retried == 0 {
			r.Errorf("the clients report %+v", report.Counts)
		}
	})
}

func TestCluster_Status_IsNotFromANodeThatFailsMeanwhile(t *testing.T) {
	for _, fault := range []string{"kill", "pause", "cut"} {
		withDemo(t, func(r run) {
			r.act("pause", "clients", 0)
			silent := "n3"
			if r.awaitHealthy() == silent {
				silent = "n2"
			}
			asked := r.Status(r.Context()).Name
			r.act("pause", silent, 0) // a status now waits for it
			answered := make(chan string)
			go func() { answered <- r.Status(r.Context()).Name }()
			synctest.Wait()
			r.act(fault, asked, 0)
			if name := <-answered; name == asked || name == silent || name == "" {
				r.Errorf("after %s of %s, the status is from %q", fault, asked, name)
			}
		})
	}
}

func TestCluster_ChangedCounter_IsNoticed(t *testing.T) {
	withDemo(t, func(r run) {
		for key, by := range map[kv.Key]int64{"demo:client-1": -3, "demo:client-2": 2} {
			if _, err := quorate.Do(r.Context(), r.Cluster, kv.Inc{Key: key, By: &by}); err != nil {
				r.Fatal(err)
			}
		}
		r.await("the clients see it", func() bool { report := r.Report(); return report.Lost == 3 && report.Doubled == 2 })
		if _, err := quorate.Do(r.Context(), r.Cluster, kv.Put{Key: "demo:client-3", Value: values.Bytes("text")}); err != nil {
			r.Fatal(err)
		}
		r.await("the client begins again", func() bool { return r.Report().Lost > 3 })
	})
}
