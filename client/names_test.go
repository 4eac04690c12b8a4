package client_test

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/sys/dial"
	"github.com/quorate/quorate/internal/test/memnet"
)

// openNamed returns a client that knows only the name db.
func (c *fakeCluster) openNamed(t *testing.T, names *memnet.Names) *client.Client {
	return c.open(func(config *client.Config) {
		dialer := &dial.Dialer{Network: dial.Network{Lookup: names.Lookup, Connect: config.Dial}}
		t.Cleanup(dialer.Close)
		config.Addrs, config.Dial = []string{"db:7301"}, nil
		dial.SetForClient(config, dialer)
	})
}

func TestName_FirstNodeHangs_CallReachesTheNext(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, names := startCluster(t, 2), new(memnet.Names)
		defer c.close()
		names.Set("db", "n0", "n1")
		c.nodes[0].freeze()
		defer c.nodes[0].thaw()
		named := c.openNamed(t, names)
		defer mustClose(t, named)
		if _, err := inc(within(t, 5*time.Second), named, "k"); err != nil {
			t.Error(err)
		}
	})
}

func TestName_SlowLookup_IsNamedAndAwaited(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c, names := startCluster(t, 1), new(memnet.Names)
		defer c.close()
		names.Set("db", "n0")
		names.Fail(5*time.Second, false)
		named := c.openNamed(t, names)
		defer mustClose(t, named)
		if _, err := inc(within(t, time.Second), named, "k"); err == nil || !strings.Contains(err.Error(), "lookup db") {
			t.Errorf("during the lookup, the error is %v", err)
		}
		if _, err := inc(within(t, 5*time.Second), named, "k"); err != nil {
			t.Error(err)
		}
	})
}
