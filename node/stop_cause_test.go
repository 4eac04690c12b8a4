package node_test

import (
	"context"
	"errors"
	"io"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/kv"
)

func TestNode_Failed_CallsGiveTheCause(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 1)
		n, ctx := c.nodes[0], t.Context()
		if err := c.disks[0].RemoveAll("data"); err != nil {
			t.Fatal(err)
		}
		errOf := func(_ any, err error) error { return err }
		inFlight := errOf(n.AwaitRevision(ctx, 1000))
		<-n.Done()
		for name, err := range map[string]error{
			"AwaitRevision": inFlight,
			"Do":            errOf(quorate.Do(ctx, n, kv.Inc{Key: "hits"})),
			"Do with Wait":  errOf(quorate.Do(ctx, n, kv.Inc{Key: "hits"}, quorate.Wait(time.Second))),
			"Ask":           errOf(quorate.Ask(ctx, n, kv.Get{Key: "hits"})),
			"Update":        n.Update(ctx, func(*quorate.Tx) error { return nil }),
			"UpdateOnce":    errOf(quorate.UpdateOnce(ctx, n, "id", func(*quorate.Tx) (int, error) { return 0, nil })),
			"View":          n.View(ctx, func(*quorate.View) error { return nil }),
			"RunOnLeader":   n.RunOnLeader(ctx, func(context.Context, uint64) error { return nil }),
			"ConfirmTerm":   n.ConfirmTerm(ctx, 1),
			"Backup":        n.Backup(ctx, io.Discard),
			"ArchiveLog":    inner.Of(n).ArchiveLog(ctx, io.Discard, 1, 1),
		} {
			if !errors.Is(err, n.Err()) || !strings.Contains(err.Error(), "the node has stopped: data directory data") {
				t.Errorf("%s: got %v, want the cause %v", name, err, n.Err())
			}
			if quorate.CodeOf(err) != quorate.CodeUnavailable || quorate.OutcomeUnknown(err) {
				t.Errorf("%s: got %#v, want unavailable and not applied", name, err)
			}
		}
	})
}
