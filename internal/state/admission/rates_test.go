package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/state/admission"
)

func TestRates_Admit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		users := acl.Load(storedUsers{"ann": "on rate=4/s", "bob": "on rate=2/s", "eve": "on"})
		var rates admission.Rates
		for i, step := range []struct {
			after    time.Duration
			login    acl.Login
			admitted int // of 10
		}{
			{0, "ann", 4},
			{0, "bob", 2},
			{0, "eve", 10},
			{0, "", 10},
			{500 * time.Millisecond, "ann", 2},
			{time.Hour, "ann", 4},
		} {
			time.Sleep(step.after)
			admitted := 0
			for range 10 {
				if err := rates.Admit(users, step.login); err == nil {
					admitted++
				} else if !isOverloaded(err) {
					t.Fatal(err)
				}
			}
			if admitted != step.admitted {
				t.Errorf("step %d: %d calls of %q are admitted, want %d", i, admitted, step.login, step.admitted)
			}
		}
	})
}
