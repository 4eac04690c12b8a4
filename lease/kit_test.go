package lease_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
)

// service has a table of its own with an index, whose rows are attached.
var (
	workers = quorate.NewTable[int64, string]("workers")
	byHost  = quorate.NewUniqueIndex(workers, "workers.host", func(_ int64, host string) (string, bool) { return host, true })
	service = quorate.Define("test", lease.Service, workers, byHost)
)

func TestSchema(t *testing.T) { quoratetest.CheckSchema(t, lease.Service, "testdata/schema.json") }

// The file of a service that includes this package must not become outdated through an upgrade of Quorate.
func TestSchema_OfAnIncludingService(t *testing.T) {
	t.Setenv("QUORATETEST_SCHEMA", "")
	quoratetest.CheckSchema(t, quorate.Define("lease", lease.Service), "testdata/schema-v0.3.0.json")
}

func mustDo[R any](t *testing.T, on quorate.Executor, command quorate.Command[R]) R {
	t.Helper()
	result, err := quorate.Do(t.Context(), on, command)
	if err != nil {
		t.Fatalf("%T%+[1]v: %v", command, err)
	}
	return result
}

func holders(t *testing.T, on quorate.Executor, name string) []lease.Holder {
	t.Helper()
	roster, err := quorate.Ask(t.Context(), on, lease.Holders{Name: name})
	if err != nil {
		t.Fatal(err)
	}
	return roster.Holders
}

// keep returns a session with a TTL of 10 s that is closed with the test.
func keep(t *testing.T, on quorate.Executor) *lease.Session {
	t.Helper()
	s, err := lease.Keep(t.Context(), on, 10*time.Second)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close(context.Background()) }) // its node may be gone
	return s
}

// granted is the result of a call that waits for a lock.
type granted struct {
	hold *lease.Hold
	err  error
}

// start runs such a call, and returns once it waits.
func start(acquire func() (*lease.Hold, error)) <-chan granted {
	result := make(chan granted, 1)
	go func() {
		hold, err := acquire()
		result <- granted{hold, err}
	}()
	time.Sleep(100 * time.Millisecond)
	return result
}

func startLock(ctx context.Context, s *lease.Session) <-chan granted {
	return start(func() (*lease.Hold, error) { return s.Lock(ctx, "lock") })
}

func mustHold(t *testing.T, result <-chan granted) *lease.Hold {
	t.Helper()
	got := <-result
	if got.err != nil {
		t.Fatal(got.err)
	}
	return got.hold
}

func mustRelease(t *testing.T, hold *lease.Hold) {
	t.Helper()
	if err := hold.Release(t.Context()); err != nil {
		t.Fatal(err)
	}
}

func inCluster(t *testing.T, test func(t *testing.T, c *quoratetest.Cluster)) {
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, service, 3)
		time.Sleep(time.Second)
		test(t, c)
	})
}
