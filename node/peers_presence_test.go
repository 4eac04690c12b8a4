package node_test

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/pki"
)

// Every node logs once that a member is lost, and once that it is back.
func TestPresence_LogsLostMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		var logs [3]bytes.Buffer
		c.change = func(i int, config *node.Config) { config.Log = slog.New(slog.NewTextHandler(&logs[i], nil)) }
		for i := range 3 {
			c.start(i)
		}
		c.ready()
		lost := c.follower()
		c.stop(lost)
		time.Sleep(20 * time.Second)
		c.start(lost)
		time.Sleep(5 * time.Second)
		c.close()
		for i := range logs {
			want := 1
			if i == lost {
				want = 0
			}
			text := logs[i].String()
			if strings.Count(text, "a member does not answer") != want || strings.Count(text, "a member answers again") != want {
				t.Errorf("node %d, while %d was lost, logs\n%s", i, lost, text)
			}
		}
	})
}

// A member with another secret is not lost, and the log says so.
func TestPresence_LogsWhy(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 3)
		var log testkit.Buffer
		var secret *pki.Secret
		replaceSecret := func() {
			file := filepath.Join(t.TempDir(), "secret")
			written := os.WriteFile(file, []byte(pki.NewSecret()), 0o600)
			var err error
			if secret, err = pki.OpenSecret(file, nil); err != nil {
				t.Fatal(written, err)
			}
		}
		c.change = func(_ int, config *node.Config) {
			config.PeerTLS, config.Log = secret, slog.New(slog.NewTextHandler(&log, nil))
		}
		replaceSecret()
		for i := range 3 {
			c.start(i)
		}
		defer c.close()
		c.ready()
		c.stop(2)
		replaceSecret()
		c.start(2)
		time.Sleep(10 * time.Second)
		if !regexp.MustCompile(`a member answers, but the credentials are rejected.*its certificate is not from this secret`).MatchString(log.String()) {
			t.Errorf("the nodes log\n%s", log.String())
		}
	})
}

// An error without a leader names the members that do not answer.
func TestReady_NamesMissingMembers(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startCluster(t, 3)
		defer c.close()
		c.stop(1)
		c.stop(2)
		time.Sleep(10 * time.Second)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		err := c.nodes[0].Ready(ctx)
		if want := "there is no leader: n1:7302 and n2:7302 do not answer"; err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("err = %v, want %q", err, want)
		}
	})
}
