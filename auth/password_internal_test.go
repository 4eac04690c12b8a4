package auth

import (
	"context"
	"fmt"
	"hash/maphash"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

var oneSlowHash = account{hashes: []string{slowPrefix + "salt:hash"}, cost: 1}

// While others try wrong passwords for a user without a pause, a client repeats its login with the right one.
func TestVerifier_WrongPasswords_DoNotLockOutTheRightOne(t *testing.T) {
	const hashTime, span = 100 * time.Millisecond, time.Minute
	for name, c := range map[string]struct {
		// guess returns the client and the password of the nth try of one of 100 guessers.
		guess     func(guesser, n int) (client, password string)
		address   string
		loginsMax int
		hashesMax int64
	}{
		"the old password":            {func(int, int) (string, string) { return "proxy", "old" }, "proxy", 1, 2},
		"guesses from its address":    {func(g, n int) (string, string) { return "proxy", fmt.Sprint(g, n) }, "proxy", 2, 23},
		"guesses from many addresses": {func(g, n int) (string, string) { return fmt.Sprint(g), fmt.Sprint(g, n) }, "other", 2, 170},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				v := newVerifier()
				for sharesQueue(v, c.address, c.guess) {
					v.seed = maphash.MakeSeed()
				}
				var count, running atomic.Int64
				v.matches = func(_, password string) bool {
					if running.Add(1) > 1 {
						t.Error("two hashes are computed at the same time")
					}
					defer running.Add(-1)
					count.Add(1)
					time.Sleep(hashTime)
					return password == "right"
				}
				ctx, cancel := context.WithTimeout(t.Context(), span)
				var guessers sync.WaitGroup
				defer guessers.Wait()
				defer cancel()
				for g := range 100 {
					guessers.Go(func() {
						time.Sleep(time.Duration(g) * waitMax / 100)
						for n := 0; ctx.Err() == nil; n++ {
							client, password := c.guess(g, n)
							if _, err := v.match(ctx, client, oneSlowHash, password); err == nil {
								t.Errorf("the password %q is accepted", password)
							}
							time.Sleep(time.Second)
						}
					})
				}
				time.Sleep(10*time.Second + 333*time.Millisecond) // so that its logins do not time out just when a pause ends
				for logins := 1; ; logins++ {
					_, err := v.match(ctx, c.address, oneSlowHash, "right")
					if err == nil {
						break
					}
					if err != errBusy || logins == c.loginsMax {
						t.Fatalf("login %d with the right password: %v", logins, err)
					}
					time.Sleep(time.Second)
				}
				if count.Load() > c.hashesMax {
					t.Errorf("%d hashes were computed", count.Load())
				}
			})
		})
	}
}

// sharesQueue reports whether a guesser at another address has the queue of an address. Such a guesser holds the
// queue while it waits for its turn, so the number of logins would depend on the seed.
func sharesQueue(v *verifier, address string, guess func(guesser, n int) (client, password string)) bool {
	for g := range 100 {
		if client, _ := guess(g, 0); client != address && v.queueOf(client) == v.queueOf(address) {
			return true
		}
	}
	return false
}

// A hash that had to wait for the processor does not lengthen the pause, and each guess still has one.
func TestVerifier_Pause_IsThatOfAnIdleProcessor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		v, began := newVerifier(), time.Now()
		for i, hashTime := range []time.Duration{100 * time.Millisecond, time.Second, 100 * time.Millisecond} {
			v.matches = func(string, string) bool {
				time.Sleep(hashTime)
				return false
			}
			if _, err := v.match(t.Context(), "client", oneSlowHash, fmt.Sprint(i)); err != errWrongPassword {
				t.Errorf("guess %d: %v", i, err)
			}
		}
		if took := time.Since(began); took != 3*time.Second {
			t.Errorf("three hashes of 1.2 s in all, and two pauses, took %v", took)
		}
	})
}
