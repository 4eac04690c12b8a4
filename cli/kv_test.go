package cli_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

func TestKV_UnderAnotherName(t *testing.T) {
	shop := quorate.Define("shop", kv.Service, quorate.Write[promote]("EXPORT", "Ship abroad."))
	node := &fake{service: shop, reply: done}
	t.Setenv("SHOP_ADDR", mustServe(t, node))
	t.Setenv("QUORATE_TIMEOUT", "invalid")
	for _, c := range []struct{ in, args, called string }{
		{`{"key":"a","value":1}`, "import -", "PUT"},
		{"", "export gold", "EXPORT"},
		{"", "quorate-export -", "SCAN"},
	} {
		before := len(node.seen())
		if got := runService(t.Context(), t, shop, c.in, strings.Fields(c.args)...); got.exit != 0 || node.seen()[before].Name != c.called {
			t.Errorf("%s: %+v, want a call of %s", c.args, got, c.called)
		}
	}
	if got := runService(t.Context(), t, shop, "", "dev", "--help"); !strings.Contains(got.out, "./shop-data") {
		t.Errorf("dev has another directory: %+v", got)
	}
}

// Such a service has its own variables, and shares only the name of the data directory.
func TestKV_OnlyTheName(t *testing.T) {
	other := quorate.Define("kv", quorate.Write[promote]("EXPORT", "Ship abroad."))
	help := runService(t.Context(), t, other, "", "--help").out + runService(t.Context(), t, other, "", "dev", "--help").out
	for text, want := range map[string]bool{"  import ": false, "  demo ": false, "$QUORATE_": false, "$KV_HTTP": true, "./quorate-data": true} {
		if strings.Contains(help, text) != want {
			t.Errorf("the help has %q: %t", text, !want)
		}
	}
	t.Setenv("QUORATE_TIMEOUT", "") // TestMain sets it
	t.Setenv("KV_TIMEOUT", "1m")
	t.Setenv("KV_ADDR", mustServe(t, &fake{service: other, reply: done}))
	if got := runService(t.Context(), t, other, "", "call-export", "gold"); got.exit != 0 {
		t.Errorf("with KV_ADDR: %+v", got)
	}
}
