package auth

import (
	"fmt"
	"iter"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/inner"
)

// storedUsers is a state that maps the name of each user to its rules.
type storedUsers map[string]string

func (s storedUsers) Scan(_, _ []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func([]byte, []byte) bool) {
		for name, rules := range s {
			if !yield(acl.Key(name), []byte(rules)) {
				return
			}
		}
	}
}

// chosen returns the rule for a slow hash that, in a loginCounter, the password of the same name matches.
func chosen(password string) string {
	return " #" + slowPrefix + strings.Repeat("A", 26) + ":" + fastHash(password)
}

// loginCounter is Users whose slow hashes are counted, and take virtual time.
type loginCounter struct {
	*Users
	hashes atomic.Int64
}

func newLoginCounter(stored storedUsers) *loginCounter {
	c := &loginCounter{Users: &Users{config: Config{Log: slog.New(slog.DiscardHandler)}, verifier: newVerifier()}}
	c.innerPart = inner.With(innerUsers{c.Users})
	c.password.Store(new(""))
	c.store(stored)
	c.verifier.matches = func(hash, password string) bool {
		c.hashes.Add(1)
		time.Sleep(100 * time.Millisecond)
		return strings.HasSuffix(hash, ":"+fastHash(password))
	}
	return c
}

func (c *loginCounter) store(stored storedUsers) {
	list := acl.Load(stored)
	c.list = func() *acl.List { return list }
}

// observe logs in with some passwords concurrently, and returns the work, the virtual time and the errors of those logins.
func (c *loginCounter) observe(t *testing.T, name string, passwords ...string) string {
	before, began := c.hashes.Load(), time.Now()
	codes := make([]quorate.Code, len(passwords))
	var logins sync.WaitGroup
	for i, password := range passwords {
		logins.Go(func() {
			_, err := c.Login(t.Context(), "stranger", name, password)
			codes[i] = quorate.CodeOf(err)
		})
		synctest.Wait()
	}
	logins.Wait()
	return fmt.Sprintf("%d hashes in %v: %q", c.hashes.Load()-before, time.Since(began), codes)
}

func TestLogin_Failure_TakesTheSameWorkForEveryName(t *testing.T) {
	generated := " #" + fastHash("generated")
	stored := storedUsers{
		"one": "on" + chosen("a"), "two": "on" + chosen("b") + chosen("c"), "twin": "on" + chosen("a"), "remembered": "on" + chosen("d"),
		"generated": "on" + generated, "both": "on" + chosen("e") + generated, "no-password": "on", "disabled": "off" + chosen("guess"),
		"changed": "on" + chosen("f"), acl.Default: "on" + chosen("g"),
	}
	observed := make(map[string][]string)
	for _, name := range append(slices.Collect(maps.Keys(stored)), "unknown", "created", acl.Root, "") {
		synctest.Test(t, func(t *testing.T) {
			c := newLoginCounter(stored)
			for user, password := range map[string]string{"remembered": "d", "generated": "generated"} {
				if _, err := c.Login(t.Context(), "owner", user, password); err != nil {
					t.Fatalf("the right password of %s: %v", user, err)
				}
			}
			note := func(step, name string, passwords ...string) {
				observed[step] = append(observed[step], c.observe(t, name, passwords...))
			}
			note("a guess", name, "guess")
			note("the same guess", name, "guess")
			note("a guess during the pause", name, "second")
			note("a guess for another name", "other", "guess")
			note("more guesses than the queue serves", name, "1", "2", "3", "4", "5", "6")
			changed := maps.Clone(stored)
			changed["changed"], changed["created"] = "on"+chosen("h"), "on"+chosen("i")
			c.store(changed)
			note("the first guess after a change of users", name, "guess")
		})
		for step, all := range observed {
			if got := all[len(all)-1]; got != all[0] {
				t.Errorf("%s takes %s for %q, and %s for another name", step, got, name, all[0])
			}
		}
	}
	for step, want := range map[string]string{"a guess": "2 hashes", "the same guess": "0 hashes"} {
		if got := observed[step][0]; !strings.HasPrefix(got, want) {
			t.Errorf("%s takes %s, want %s", step, got, want)
		}
	}
}

func TestLogin_OnlyGeneratedPasswords_TakeNoSlowHash(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLoginCounter(storedUsers{"ann": "on #" + fastHash("generated"), "disabled": "off" + chosen("a")})
		for _, name := range []string{"ann", "disabled", "unknown", ""} {
			if got := c.observe(t, name, "guess"); got != `0 hashes in 100ms: ["unauthenticated"]` {
				t.Errorf("a guess for %q takes %s", name, got)
			}
		}
	})
}

// Invented names cost slow hashes, so they must not give a client more of the processor than one name does.
func TestLogin_GuessesForManyNames_ShareOneQueue(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newLoginCounter(storedUsers{"ann": "on" + chosen("a")})
		var logins sync.WaitGroup
		for i := range 100 {
			logins.Go(func() { c.Login(t.Context(), "stranger", fmt.Sprint("name", i), "guess") })
		}
		logins.Wait()
		if count := c.hashes.Load(); count > 6 {
			t.Errorf("%d hashes were computed within %v", count, waitMax)
		}
	})
}

func TestDecoyHash_MatchesNoPassword(t *testing.T) {
	if salt, hash, _ := strings.Cut(strings.TrimPrefix(decoyHash, slowPrefix), ":"); salt == "" || hash != "" || matches(decoyHash, "") {
		t.Errorf("%q may match a password", decoyHash)
	}
}
