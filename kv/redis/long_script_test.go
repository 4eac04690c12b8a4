package redis_test

import (
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
)

// A row counts once for the limit of a transaction, however often a script writes it. Failures are still undone.
func TestEval_RewritesRows(t *testing.T) {
	const rewrite = "local text = ('x'):rep(1e5) for i = 1, 200 do redis.call('SETRANGE', ARGV[1] .. i % ARGV[2], 0, text .. i) end "
	synctest.Test(t, func(t *testing.T) {
		on := quoratetest.NewCluster(t, redis.Service, 1)
		for _, tt := range []struct{ script, prefix, keys, want string }{
			{rewrite, "a", "2", ""},
			{"redis.call('DEL', 'a0') " + rewrite + "error('undo')", "a", "3", "undo"},
			{rewrite, "b", "200", "one command writes more than"},
		} {
			_, err := quorate.Do(t.Context(), on, redis.Eval{Script: tt.script, Args: []string{tt.prefix, tt.keys}})
			if (err == nil) != (tt.want == "") || err != nil && !strings.Contains(err.Error(), tt.want) {
				t.Errorf("with %s keys: got %v, want %q", tt.keys, err, tt.want)
			}
			for key, want := range map[kv.Key]string{"a0": "200", "a1": "199", "a2": "", "b1": ""} {
				got, _ := quorate.Ask(t.Context(), on, kv.Get{Key: key})
				if end := strings.TrimLeft(got.Text(), "x"); end != want {
					t.Errorf("after the script with %s keys, %s ends with %q, want %q", tt.keys, key, end, want)
				}
			}
		}
	})
}
