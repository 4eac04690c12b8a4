package kv_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

func TestCas_Expiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := quoratetest.NewCluster(t, kv.Service, 1).Leader().Node()
		ann, bob, yes := values.Bytes("ann"), values.Bytes("bob"), new(true)
		const old, never = 10 * time.Second, time.Minute
		short := new(int64(3000))
		for name, c := range map[string]struct {
			cas  func() kv.Cas
			code quorate.Code
			life time.Duration
		}{
			"default":  {func() kv.Cas { return kv.Cas{Expect: &ann} }, "", never},
			"keepttl":  {func() kv.Cas { return kv.Cas{Expect: &ann, KeepTTL: yes} }, "", old},
			"ttl":      {func() kv.Cas { return kv.Cas{Expect: &ann, TTL: short} }, "", 3 * time.Second},
			"until":    {func() kv.Cas { return kv.Cas{Expect: &ann, Until: new(time.Now().UnixMilli() + 5000)} }, "", 5 * time.Second},
			"conflict": {func() kv.Cas { return kv.Cas{Expect: &bob, TTL: short} }, quorate.CodeConflict, old},
			"exists":   {func() kv.Cas { return kv.Cas{TTL: short} }, quorate.CodeConflict, old},
			"both":     {func() kv.Cas { return kv.Cas{Expect: &ann, TTL: short, KeepTTL: yes} }, quorate.CodeInvalid, old},
		} {
			key := kv.Key(name)
			if _, err := quorate.Do(t.Context(), n, kv.Put{Key: key, Value: ann, TTL: new(old.Milliseconds())}); err != nil {
				t.Fatal(err)
			}
			cas := c.cas()
			cas.Key, cas.Value = key, bob
			if _, err := quorate.Do(t.Context(), n, cas); quorate.CodeOf(err) != c.code {
				t.Errorf("%s: %v, want the code %q", name, err, c.code)
			}
			time.Sleep(time.Second / 2)
			var life time.Duration
			for ; life < never; life += time.Second {
				if _, err := quorate.Ask(t.Context(), n, kv.Get{Key: key}); err != nil {
					break
				}
				time.Sleep(time.Second)
			}
			if life != c.life {
				t.Errorf("%s: the key lives for %v, want %v", name, life, c.life)
			}
		}
	})
}
