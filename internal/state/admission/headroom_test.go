package admission_test

import (
	"strconv"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/state/admission"
)

// On a full disk the address that writes much is refused, and one that writes little is not.
func TestCharge_WithoutHeadroom_SharesTheLastSpace(t *testing.T) {
	const reserve = 16 << 20
	l := newLeader(admission.Config{})
	l.SetHeadroom(admission.Headroom{Total: -1, Reserve: reserve})
	for l.write(from("greedy"), 50_000) == nil {
	}
	for l.write(from("greedy"), 1000) == nil {
	}
	for range 100 {
		if err := l.write(from("polite"), 100); err != nil {
			t.Fatal(err)
		}
	}
	for i := range 100 {
		_ = l.write(from(strconv.Itoa(i)), 20_000) // most are refused
	}
	if stored := l.Written(); stored > reserve/16 {
		t.Errorf("many addresses have stored %d bytes", stored)
	}
	l.pass(2 * time.Hour)
	if err := l.write(from("polite"), 100); err != nil {
		t.Errorf("two hours later: %v", err)
	}
	l.SetHeadroom(admission.Headroom{Total: -reserve / 2, Reserve: reserve})
	if err := l.write(from("polite"), 100); !isOverloaded(err) {
		t.Errorf("without much of the reserve a write is answered with %v", err)
	}
}
