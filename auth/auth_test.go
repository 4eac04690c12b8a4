package auth_test

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/pki"
	"github.com/quorate/quorate/quoratetest"
)

func TestCommand_Rules(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		admin := s.dial()
		admin.want("ACL SETUSER ann on nopass ~a:* %r~b &c +@read +INCR -keys +ping rate=5/s bytes=2048KiB", "OK")
		list := regexp.QuoteMeta("user ann on nopass ~a:* %R~b resetchannels &c -@all +@read +inc -scan rate=5/s bytes=2MiB user default on nopass ~* &* +@all")
		admin.want("ACL LIST", list)
		for _, rule := range strings.Fields("hunter2 ~a*b ~a? ~ %X~a %R &a*b lock= lock=a*b +hunter2 +@none -info -config -redis #12 !12 ~table(none) rate=-1 bytes=9999999TiB (+get)") {
			if reply := admin.redis("ACL SETUSER ann off " + rule); !strings.HasPrefix(reply, "ERR rule 2: ") || strings.Contains(reply, "hunter2") {
				t.Errorf("%s: %s", rule, reply)
			}
		}
		admin.want("ACL LIST", list)
		admin.want("ACL GETUSER ann", `flags on nopass passwords  commands -@all \+@read .* keys ~a:\* %R~b channels &c .*`)
		admin.want("ACL GETUSER none", "")
		admin.want("ACL DRYRUN ann INCR a:1", "OK")
		admin.want("ACL DRYRUN ann INCR b", `.* write the key "b"`)
		admin.wantStatus(`POST /v1/ACL {"args":["dryrun","ann","inc","a:1"]}`, 200)
		admin.want("DBSIZE", "0")
		admin.want("ACL CAT hash", "hdel .* hvals")
		admin.want("ACL GENPASS 9", "[0-9a-f]{3}")
		admin.want("ACL SETUSER root off", "ERR .*")
		admin.want("ACL DELUSER ann default", "ERR .*")
		admin.want("ACL DELUSER ann ann none", "1")
		admin.want("ACL USERS", "default")
	})
}

func TestLogin_Passwords(t *testing.T) {
	testkit.Long(t)
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		generated, chosen := s.newUser("ann", "+@all ~* >hunter2"), s.dial()
		chosen.want("AUTH ann hunter3", "WRONGPASS .*")
		chosen.want("AUTH ann hunter2; ACL WHOAMI", "ann")
		s.dial().want("AUTH ann hunter3", "WRONGPASS .*") // now without a slow hash
		s.dial().want("AUTH hunter2 ann", "WRONGPASS .*")
		shown := chosen.redis("ACL LIST") + chosen.redis("ACL AUDIT") + s.log.String()
		for _, secret := range []string{"hunter", generated.password, fmt.Sprintf("%x", sha256.Sum256([]byte("hunter2")))} {
			if strings.Contains(shown, secret) {
				t.Errorf("%s is in %s", secret, shown)
			}
		}
		s.acl("SETUSER ann resetpass >hunter2")
		chosen.want("INCR a", "1")
		generated.want("INCR a", "NOAUTH .*")
		generated.wantStatus(`POST /inc {"key":"a"}`, 401)
		s.acl("SETUSER ann <hunter2")
		chosen.want("INCR a", "NOAUTH .*")
	})
}

func TestLogin_WithSecret(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		file := filepath.Join(t.TempDir(), "secret")
		s.must(os.WriteFile(file, []byte(pki.NewSecret()), 0o600))
		secret, err := pki.OpenSecret(file, nil)
		s.must(err)
		u := serve(s.T, s.node, auth.Config{Secret: secret}).dial()
		u.want("GET a", "NOAUTH .*")
		for _, line := range []string{"AUTH any", "AUTH default any", "AUTH root any", "HELLO 3 AUTH default any"} {
			u.want(line, "WRONGPASS .*")
		}
		_, password := secret.Login()
		u.want("AUTH root "+password+"; RESET; GET a", "NOAUTH .*")
		u.want("AUTH root "+password+"; INCR a", "1")
		time.AfterFunc(time.Second, func() { s.must(os.WriteFile(file, []byte(pki.NewSecret()), 0o600)) })
		u.want("BLPOP none 5; ACL SETUSER thief on nopass +@all", "NOAUTH .*")
		time.Sleep(2 * time.Second)
		u.want("INCR a", "NOAUTH .*")
	})
}

// A client that closes its half of a connection ends the context of its requests, and still gets the responses.
func TestLogin_GuessesOfAClosedConnection(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		s.newUser("ann", "")
		closed, cancel := context.WithCancel(s.Context())
		cancel()
		began := time.Now()
		for range 10 {
			r := httptest.NewRequestWithContext(closed, "GET", "/v1/status", nil)
			r.SetBasicAuth("ann", "guess")
			s.http.ServeHTTP(httptest.NewRecorder(), r)
		}
		if took := time.Since(began); took < time.Second || !strings.Contains(s.log.String(), `"login failed" user=ann`) {
			t.Errorf("ten guesses took %v, and the log is: %s", took, s.log.String())
		}
	})
}

// TestLogin_OnOutdatedNode logs in with a removed password at a node that has not heard of it.
func TestLogin_OnOutdatedNode(t *testing.T) {
	testkit.Long(t)
	onFollower(t, func(s *server, c *quoratetest.Cluster) {
		ann := s.newUser("ann", "+@all ~*")
		c.Cut(c.All()[slices.IndexFunc(c.All(), func(n *quoratetest.Node) bool { return n.Node() == s.node })])
		leader := serve(s.T, c.Leader().Node(), auth.Config{})
		leader.acl("SETUSER ann resetpass")
		for range 200 { // so that the node needs a snapshot
			leader.acl("SETUSER bob")
		}
		session, err := s.users.Login(s.Context(), "client", "ann", ann.password)
		s.must(err)
		_, err = s.users.Login(s.Context(), "client", "bob", "unknown here")
		s.wantCode(err, quorate.CodeUnavailable)
		browser, w := httptest.NewRequest("GET", "/v1/WATCH", nil), httptest.NewRecorder()
		browser.SetBasicAuth("bob", "unknown here")
		browser.Header.Set("Accept", "text/event-stream")
		s.http.ServeHTTP(w, browser)
		if w.Code != 200 || !strings.Contains(w.Body.String(), "event: error") {
			t.Errorf("an EventSource whose login cannot be checked gets %d %s", w.Code, w.Body)
		}
		if !strings.Contains(s.log.String(), "login failed") {
			t.Error("a login that failed without a leader is not logged")
		}
		c.Heal()
		ctx, cancel := context.WithTimeout(session.Context(s.Context()), time.Minute)
		defer cancel()
		s.wantCode(inner.Of(s.users).Administer(ctx, "backup"), quorate.CodeUnauthenticated)
		_, err = quorate.Do(ctx, s.node, take{})
		s.wantCode(err, quorate.CodeUnauthenticated)
		_, err = quorate.Ask(ctx, s.node, kv.Get{Key: "a"})
		s.wantCode(err, quorate.CodeUnauthenticated)
	})
}

// TestRevoke_UnderFaults disables a user that writes through all nodes, while one of them is killed.
func TestRevoke_UnderFaults(t *testing.T) {
	testkit.Long(t)
	for seed := range seeds.From(t, 5) {
		onFollower(t, func(s *server, c *quoratetest.Cluster) {
			random := rand.New(rand.NewPCG(seed, 0))
			ctx, cancel := context.WithTimeout(s.Context(), 5*time.Minute)
			defer cancel()
			s.acl("SETUSER ann on +@all ~*")
			var writers sync.WaitGroup
			var acknowledged, unknown atomic.Int64
			for i := range 9 {
				writers.Go(func() {
					for range 200 {
						if _, err := quorate.Do(auth.As(ctx, "ann"), c.All()[i%3], take{}); err == nil {
							acknowledged.Add(1)
						} else if quorate.OutcomeUnknown(err) {
							unknown.Add(1)
						}
						time.Sleep(50 * time.Millisecond)
					}
				})
			}
			victim := c.All()[random.IntN(3)]
			time.Sleep(time.Duration(1+random.IntN(20)) * 50 * time.Millisecond)
			c.Kill(victim)
			_, err := auth.New(c.Follower().Node(), auth.Config{}).Command(ctx, "SETUSER", "ann", "off")
			s.must(err)
			first, err := quorate.Do(ctx, c, take{})
			s.must(err)
			c.Start(victim)
			for _, n := range c.All() { // each node reads the users from its disk
				c.Stop(n)
				c.Start(n)
				c.WaitConverged()
			}
			writers.Wait()
			last, err := quorate.Do(ctx, c, take{})
			s.must(err)
			if lost := first - 1 - acknowledged.Load(); last != first+1 || first == 1 || lost < 0 || lost > unknown.Load() {
				t.Errorf("seed %d: %d writes before and %d after the change; %d acknowledged, %d unknown", seed, first-1, last-first-1, acknowledged.Load(), unknown.Load())
			}
		})
	}
}

func TestLimits_Rate(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		ann := s.newUser("ann", "+@all ~* rate=3/s")
		ann.want("INCR a; INCR a; INCR a; INCR a", "TRYAGAIN .* 3 calls a second")
		ann.wantStatus(`POST /inc {"key":"a"}`, 503)
		s.dial().want("INCR a", "4")
		time.Sleep(time.Second)
		ann.want("INCR a", "5")
	})
}

// A retry gets its first answer, although the user is over its rate or has lost the right.
func TestLimits_Retry(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		ann, bob := s.newUser("ann", "+@all ~* rate=1/s"), s.newUser("bob", "+@all ~* rate=1/s")
		ann.want("ONCE first INCR a; ONCE first INCR a", "1")
		ann.want("ONCE second INCR a", "TRYAGAIN .* 1 calls a second")
		bob.want("GET a; ONCE first INCR a", "TRYAGAIN .* 1 calls a second")
		s.acl("SETUSER ann -@write")
		time.Sleep(time.Second)
		ann.want("ONCE second INCR a", "NOPERM .*")
		time.Sleep(time.Second)
		ann.want("ONCE first INCR a", "1")
	})
}

// Refused calls beyond the rate share one request to the leader every 50 ms, and keep their errors.
func TestLimits_RefusedCallsShareLookups(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		ann := s.newUser("ann", "+@all ~* rate=1/s")
		ann.want("INCR a", "1")
		for kind, tt := range [][2]string{{"INCR a", "TRYAGAIN .* 1 calls a second"}, {"INCRBY a x", "ERR .*"}} {
			var callers sync.WaitGroup
			began := time.Now()
			for i := range 8 {
				u := s.dial()
				u.want("AUTH ann "+ann.password, "OK")
				callers.Go(func() {
					for k := range 3 {
						u.want(fmt.Sprintf("ONCE id-%d-%d-%d %s", kind, i, k, tt[0]), tt[1])
					}
				})
			}
			callers.Wait()
			if took := time.Since(began); took < 150*time.Millisecond || took > 400*time.Millisecond {
				t.Errorf("%s: 8 callers with 3 calls each took %v", tt[0], took)
			}
		}
	})
}

// A node that lacks the script asks for it, so that the library sends EVAL under the same id.
func TestRetry_UnknownScript(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		u := s.dial()
		const eval = "ONCE id EVAL return(redis.call('incr','a')) 0"
		u.want(eval, "1")
		u.want("ONCE id EVALSHA "+strings.Repeat("0", 40)+" 0", "NOSCRIPT .*")
		u.want(eval, "1")
	})
}

// A call whose arguments cannot be guessed is no retry of a call without arguments.
func TestRetry_WithoutAGuess(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		post := func(body string) *httptest.ResponseRecorder {
			r, w := httptest.NewRequest("POST", "/flush", strings.NewReader(body)), httptest.NewRecorder()
			r.Header.Set("Idempotency-Key", "id")
			s.http.ServeHTTP(w, r)
			return w
		}
		if w := post("{}"); w.Code != 200 {
			t.Fatalf("the first call gets %d %s", w.Code, w.Body)
		}
		if w := post(strings.Repeat("x", 65<<10)); w.Code != 400 {
			t.Errorf("a large invalid body gets %d %s", w.Code, w.Body)
		}
	})
}

func TestLimits_Bytes(t *testing.T) {
	testkit.Long(t)
	onFollower(t, func(s *server, c *quoratetest.Cluster) {
		const over = "TRYAGAIN user ann stores .*"
		ann, large := s.newUser("ann", "+@all ~ann:* bytes=10KiB"), strings.Repeat("x", 6000)
		s.dial().want("SET other "+large+"; RPUSH others"+strings.Repeat(" element", 900), "900")
		ann.want("SET ann:a "+large+"; SET ann:a "+large+" EX 5", "OK")
		ann.want("COPY ann:a ann:b", over)
		time.Sleep(6 * time.Second)
		ann.redis("DEL ann:none") // starts a measurement, which finds the key expired
		time.Sleep(time.Second / 2)
		ann.want("RPUSH ann:l"+strings.Repeat(" element", 700), "700")
		c.Leader().Node().TransferLeadership(s.Context())
		ann.want("SET ann:b "+large, over)
		ann.want("SET ann:l garbage", "OK")
		time.Sleep(2 * time.Second)
		ann.redis("DEL ann:none")
		time.Sleep(time.Second / 2)
		ann.want("SET ann:b "+large, "OK")
		ann.want("DEL ann:b; SET ann:c "+large, "OK")
	})
}

func TestAudit_KeepsTheNewest(t *testing.T) {
	testkit.Long(t)
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		for i := range 1003 {
			s.must(inner.Of(s.users).Administer(s.Context(), fmt.Sprint(i)))
		}
		var events []auth.Event
		s.must(s.acl("AUDIT").Into(&events))
		if len(events) != 1000 || events[0].Action != "3" || events[999].Action != "1002" {
			t.Errorf("%d events from %v on", len(events), events[0])
		}
	})
}

func TestLogin_HeaderOfAProxy(t *testing.T) {
	onFollower(t, func(s *server, c *quoratetest.Cluster) {
		u := s.dial()
		u.password = "for the proxy"
		u.wantStatus(`POST /inc {"key":"a"}`, 200)
		serve(s.T, c.Leader().Node(), auth.Config{}).acl("SETUSER ann")
		u.wantStatus(`POST /inc {"key":"a"}`, 401)
	})
}

func TestLimits_Subscriptions(t *testing.T) {
	testkit.Long(t)
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		u := s.dial()
		u.want("PSUBSCRIBE "+strings.Repeat("*a", 129), "ERR a channel name must not exceed .*")
		u.want("PUBLISH "+strings.Repeat("a", 1025)+" 1", "ERR a channel name must not exceed .*")
		for i := range 8192 * 3 / 4 {
			u.redis(fmt.Sprintf("PSUBSCRIBE *-%d", i))
		}
		u.want("PSUBSCRIBE more", "TRYAGAIN .*")
		u.want("PUNSUBSCRIBE *-0; PSUBSCRIBE more", "psubscribe more 6144")
		s.dial().want("PUBLISH a-7 1", "1")
		if got := u.read(); got != "pmessage *-7 a-7 1" {
			t.Errorf("received %q", got)
		}
		u.want("RESET", "RESET")
		time.Sleep(2 * time.Second) // until the server stops looking for messages
	})
}
