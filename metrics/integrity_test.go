package metrics_test

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/memdisk"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

func TestIntegrity_Repair(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := startCluster(t)[2]
		m.mustHave(t, map[string]float64{"integrity_repairs_total": 0, "integrity_repaired_timestamp_seconds": 0, "integrity_verified_timestamp_seconds": 0})
		memdisk.Overwrite(t, m.disk, "data", "node.json")
		if _, err := m.Verify(t.Context()); err != nil {
			t.Fatal(err)
		}
		now := float64(time.Now().Unix())
		m.mustHave(t, map[string]float64{
			"integrity_repairs_total": 1, "integrity_repaired_timestamp_seconds": now, `integrity_damage{kind="small-file"}`: 0,
			"integrity_verified_timestamp_seconds": now, "integrity_compared_timestamp_seconds": now, "integrity_differing_tables": 0,
		})
	})
}

// overdue sets the clock of a node a day ahead between two scrapes, and reports which checks are overdue then.
func (m *machine) overdue(t *testing.T) (verification, comparison bool) {
	m.scrape(t)
	m.clockOffset.Add(int64(24 * time.Hour))
	series := m.scrape(t)
	m.clockOffset.Store(0)
	limit := series["quorate_integrity_wait_limit_seconds"]
	return series[`quorate_integrity_wait_seconds{check="verification"}`] > limit, series[`quorate_integrity_wait_seconds{check="comparison"}`] > limit
}

func TestIntegrity_Overdue(t *testing.T) {
	with := func(change func(*node.Config)) func(*testing.T) []*machine {
		return func(t *testing.T) []*machine { return startCluster(t, change) }
	}
	for name, tt := range map[string]struct {
		start                    func(*testing.T) []*machine
		node                     int
		verification, comparison bool
	}{
		"leader":        {with(func(*node.Config) {}), 0, true, true},
		"follower":      {with(func(*node.Config) {}), 1, true, false},
		"switched off":  {with(func(c *node.Config) { c.VerifyInterval = -1 }), 0, false, false},
		"long interval": {with(func(c *node.Config) { c.VerifyInterval = 24 * time.Hour }), 0, false, false},
		"long pass":     {with(func(c *node.Config) { c.VerifyBytesPerSecond = 1 }), 0, false, false},
		"single node":   {func(t *testing.T) []*machine { return []*machine{startMachine(t, memnet.New(), "n1", nil)} }, 0, true, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				m := tt.start(t)[tt.node]
				if _, err := quorate.Do(t.Context(), m, kv.Put{Key: "data", Value: values.Bytes(strings.Repeat("x", 10_000))}); err != nil {
					t.Fatal(err)
				}
				if _, err := m.Verify(t.Context()); err != nil {
					t.Fatal(err)
				}
				if verification, comparison := m.overdue(t); verification != tt.verification || comparison != tt.comparison {
					t.Errorf("overdue: the verification %v, the comparison %v", verification, comparison)
				}
			})
		})
	}
}
