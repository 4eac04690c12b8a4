package client_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

// startTwo starts nodes of the cluster "old", but for the last one, which is of the cluster "new"
// and has a state of its own.
func startTwo(t *testing.T, n int) (w *fakeCluster, stranger *fakeNode) {
	t.Helper()
	w = startCluster(t, n)
	for _, d := range w.nodes {
		d.cluster = "old"
	}
	stranger = w.nodes[n-1]
	stranger.cluster, stranger.executor = "new", newReplyCache(inmem.New(kv.Service))
	return w, stranger
}

func frames(w *fakeCluster) (n int64) {
	for _, d := range w.nodes {
		n += d.frames.Load()
	}
	return n
}

func TestClient_RefusesAddressesOfTwoClusters(t *testing.T) {
	for range 10 { // the first address is drawn
		inBubble(t, func(t *testing.T) {
			w, stranger := startTwo(t, 3)
			defer w.close()
			c := w.open()
			defer mustClose(t, c)
			began := time.Now()
			_, err := inc(t.Context(), c, "k")
			if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) ||
				!strings.Contains(err.Error(), "is in cluster old, and "+address(2)+" in cluster new") {
				t.Errorf("the call returns: %v", err)
			}
			if took := time.Since(began); took > time.Second || frames(w) > 0 {
				t.Errorf("it took %v, and %d frames were sent", took, frames(w))
			}
			// Without the stranger the nodes are of one cluster.
			stranger.close()
			time.Sleep(time.Second)
			if n, err := inc(t.Context(), c, "k"); n != 1 || err != nil {
				t.Errorf("without the stranger inc is %d, %v", n, err)
			}
		})
	}
}

func TestClient_StaysWithItsCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, stranger := startTwo(t, 2)
		defer w.close()
		stranger.close() // until later
		c := w.open()
		defer mustClose(t, c)
		if n, err := inc(t.Context(), c, "k"); n != 1 || err != nil {
			t.Fatalf("inc is %d, %v", n, err)
		}
		w.restart(1)
		w.nodes[0].close()
		time.Sleep(time.Millisecond) // the client sees that its connection has ended
		_, err := inc(within(t, 3*time.Second), c, "k")
		if err == nil || quorate.OutcomeUnknown(err) || !strings.Contains(err.Error(), "it is in cluster new, and the client uses cluster old") {
			t.Errorf("with the stranger alone: %v", err)
		}
		if n := w.nodes[1].frames.Load(); n != 0 {
			t.Errorf("the stranger got %d frames", n)
		}
		w.restart(0)
		if n, err := inc(t.Context(), c, "k"); n != 2 || err != nil {
			t.Errorf("when its node is back inc is %d, %v", n, err)
		}
	})
}

// The cluster loses its majority and is recovered, which gives it another id.
func TestClient_GoesWithARecoveredCluster(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w, recovered := startTwo(t, 2)
		defer w.close()
		recovered.executor = w.nodes[0].executor
		recovered.members = []string{address(1), "older", "old"}
		early := w.open() // finds both: the lost node is about to stop
		defer mustClose(t, early)
		recovered.close()
		c := w.open()
		defer mustClose(t, c)
		if n, err := inc(t.Context(), c, "k"); n != 1 || err != nil {
			t.Fatalf("inc is %d, %v", n, err)
		}
		w.restart(1)
		if n, err := inc(t.Context(), early, "k"); n != 2 || err != nil {
			t.Errorf("with nodes of both, inc is %d, %v", n, err)
		}
		for range 16 { // the preferred address is drawn
			late := w.open()
			before := w.nodes[1].frames.Load()
			_, err := inc(t.Context(), late, "other")
			mustClose(t, late)
			if err != nil || w.nodes[1].frames.Load() != before+1 {
				t.Fatalf("with nodes of both, the call did not go to the recovered cluster: %v", err)
			}
		}
		if n := w.nodes[0].frames.Load(); n != 1 {
			t.Errorf("the ended cluster got %d frames, and one before the recovery", n)
		}
		w.nodes[0].close()
		time.Sleep(time.Millisecond)
		if n, err := inc(t.Context(), c, "k"); n != 3 || err != nil {
			t.Errorf("after the recovery inc is %d, %v", n, err)
		}
		w.restart(0)
		w.nodes[1].close()
		time.Sleep(time.Millisecond)
		if _, err := inc(within(t, 3*time.Second), c, "k"); err == nil {
			t.Error("the client goes back to the old cluster")
		}
	})
}

// An address that neither answers nor refuses delays the first call a little, and no other. One
// that refuses delays none.
func TestClient_SilentAddress_DelaysOnlyTheFirstCall(t *testing.T) {
	for name, tt := range map[string]struct {
		change func(*fakeCluster)
		first  time.Duration
	}{
		"silent":  {func(w *fakeCluster) { w.nodes[1].freeze() }, 200 * time.Millisecond},
		"refuses": {func(w *fakeCluster) { w.nodes[1].close() }, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inBubble(t, func(t *testing.T) {
				w := startCluster(t, 3)
				defer w.close()
				tt.change(w)
				c := w.open(func(config *client.Config) { config.Timeout = time.Second })
				defer mustClose(t, c)
				for i, want := range []time.Duration{tt.first, 0, 0} {
					began := time.Now()
					if _, err := inc(t.Context(), c, "k"); err != nil {
						t.Fatal(err)
					}
					if took := time.Since(began); took != want {
						t.Errorf("call %d took %v, want %v", i, took, want)
					}
				}
			})
		})
	}
}
