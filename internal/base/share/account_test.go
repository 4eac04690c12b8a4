package share_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/base/share"
)

func TestAccount(t *testing.T) {
	p := share.NewPool(1 << 20)
	a, b := p.Account("a"), p.Account("b")
	if a.Grow(1<<20) || !a.Grow(600<<10) || a.Grow(300<<10) {
		t.Error("one caller does not get three quarters of the pool")
	}
	if !a.Grow(16 << 10) {
		t.Error("a caller at its limit gets nothing for a small call")
	}
	if b.Grow(400<<10) || !b.Grow(100<<10) {
		t.Error("another caller does not get its share")
	}
	a.Shrink(600 << 10)
	if !b.Grow(400 << 10) {
		t.Error("what one caller has returned, the other does not get")
	}
	b.Close()
	if b.Grow(100<<10) || !a.Grow(700<<10) {
		t.Error("a closed account still has memory")
	}
	a.Close()
	if !p.Take("c", 700<<10) {
		t.Error("memory is missing in the end")
	}
}

func TestAccount_GrowText(t *testing.T) {
	p := share.NewPool(1 << 20)
	text := strings.Repeat("x", 500<<10)
	accounts := make([]*share.Account, 10)
	for i := range accounts {
		accounts[i] = p.Account("a")
		for range 2 {
			if !accounts[i].GrowText(text) {
				t.Fatalf("account %d does not get a text that others have", i)
			}
		}
	}
	if accounts[0].GrowText(strings.Clone(text)) {
		t.Error("a copy takes no memory")
	}
	for i, a := range accounts {
		if p.Take("a", 500<<10) {
			t.Errorf("after %d of %d accounts have returned the text, it takes no memory", i, len(accounts))
		}
		a.Clear()
	}
	if !p.Take("a", 700<<10) {
		t.Error("memory is missing in the end")
	}
}

func TestAccount_Unlimited(t *testing.T) {
	var a *share.Account
	if !a.Grow(1 << 40) {
		t.Error("without a pool there is a limit")
	}
	a.Shrink(1 << 40)
}
