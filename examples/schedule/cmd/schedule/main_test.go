//go:build soak

package main

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/quoratetest"
)

// The calls of the task fail until its user exists.
func TestMakeReports_Retries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, service, 1).Leader().Node()
		ctx, stop := context.WithCancel(auth.As(t.Context(), "ann"))
		ended := make(chan error)
		go func() { ended <- makeReports(ctx, n) }()
		time.Sleep(3 * time.Second)
		if _, err := auth.New(n, auth.Config{}).Command(t.Context(), "SETUSER", "ann", "on", "nopass", "~*", "+@all"); err != nil {
			t.Error(err)
		}
		time.Sleep(3 * time.Second)
		if due, err := quorate.Ask(t.Context(), n, Due{}); due.IsZero() || err != nil {
			t.Errorf("no report was made: %v", err)
		}
		stop()
		if err := <-ended; err != nil {
			t.Error(err)
		}
	})
}
