package auth

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"hash/maphash"
	"math"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/backoff"
)

// A generated password cannot be guessed, and is stored as its SHA-256 in hex, as in Redis. Any other one is
// stored as pbkdf2:SALT:HASH, so that a backup does not give it away.
const (
	slowPrefix = "pbkdf2:"
	// slowRounds is what OWASP recommends for PBKDF2 with SHA-256: about 100 ms.
	slowRounds = 600_000
	// generatedBytes is the randomness in a generated password.
	generatedBytes = 32
)

// NewPassword returns a random password of 64 hex digits. Logins with it are cheap, and it is a bearer token.
func NewPassword() string { return randomHex(generatedBytes) }

func randomHex(bytes int) string {
	random := make([]byte, bytes)
	rand.Read(random)
	return hex.EncodeToString(random)
}

// newHash returns the hash to store for a password.
func newHash(password string) string {
	if raw, err := hex.DecodeString(password); err == nil && len(raw) >= generatedBytes {
		return fastHash(password)
	}
	return slowHash(rand.Text(), password)
}

func fastHash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

func slowHash(salt, password string) string {
	// Of the fast hash, because HMAC gives some passwords the same key, such as "a" and "a\x00".
	key, err := pbkdf2.Key(sha256.New, fastHash(password), []byte(salt), slowRounds, sha256.Size)
	if err != nil {
		panic(err) // only for other lengths
	}
	return slowPrefix + salt + ":" + hex.EncodeToString(key)
}

// matches reports whether a stored hash is that of a password.
func matches(hash, password string) bool {
	if rest, slow := strings.CutPrefix(hash, slowPrefix); slow {
		salt, _, _ := strings.Cut(rest, ":")
		return equal(hash, slowHash(salt, password))
	}
	return equal(hash, fastHash(password))
}

func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

const (
	// queuesMax is among how many queues clients are divided, by address and user.
	queuesMax = 256
	// wrongRest is how long a queue waits for its next slow hash after a wrong password, relative to the
	// time of a hash on an idle processor.
	wrongRest = 9
	// waitMax bounds how long a login waits for its turn.
	waitMax = 5 * time.Second
	// knownMax bounds the remembered passwords, with some that have been removed.
	knownMax = 2 * acl.UsersMax * acl.HashesMax
	// triesMax bounds the remembered wrong passwords, and those that wait. Each has about 100 bytes, so both have 6 MiB.
	// A waiting password needs a connection for waitMax, so 10,000 connections take 16 s to fill that map.
	triesMax = 32 << 10
)

// verifier checks passwords at a bounded cost. It computes one slow hash at a time, and none for a stored
// hash whose password it has seen. So an address that guesses at a user gets a tenth of a processor,
// and delays the first login of others by one guess.
//
// The right password may come from the same address, and for the same user. Two rules let it through: a wrong
// password is hashed once, and a password that comes again after errBusy keeps its place before newer ones.
type verifier struct {
	// matches is the function of that name, except in tests.
	matches func(hash, password string) bool
	// turn is locked while a hash is computed. It guards fastest, the least time that a hash has taken.
	turn    line
	fastest time.Duration
	queues  [queuesMax]queue
	seed    maphash.Seed

	// mu guards the fields below.
	mu sync.Mutex
	// known maps slow hashes to fast ones.
	known map[string]string
	// wrong has passwords that do not match a slow hash.
	wrong map[try]struct{}
	// waiting maps passwords that have not had their turn to when they first came.
	waiting map[try]time.Time
}

// queue is the clients that share a pause after wrong passwords.
type queue struct {
	line
	// next is when the client that has the lock may have the turn.
	next time.Time
}

// try identifies a password together with a slow hash, which salts it.
type try [sha256.Size]byte

func newTry(hash, fast string) try { return sha256.Sum256([]byte(hash + fast)) }

func newVerifier() *verifier {
	return &verifier{
		matches: matches, fastest: math.MaxInt64, seed: maphash.MakeSeed(),
		known: make(map[string]string), wrong: make(map[try]struct{}), waiting: make(map[try]time.Time),
	}
}

var errBusy = quorate.Errorf(quorate.CodeUnavailable, "too many passwords are waiting to be checked; try again")

// match returns the hash of a password among those of a user, or errWrongPassword.
func (v *verifier) match(ctx context.Context, client string, hashes []string, password string) (string, error) {
	fast := fastHash(password)
	hash, unknown, err := v.matchKnown(hashes, fast)
	if len(unknown) == 0 {
		return hash, err
	}
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	since, returning := v.firstCame(newTry(unknown[0], fast))
	q := v.queueOf(client)
	if !q.lock(ctx, since) {
		return "", errBusy
	}
	defer q.unlock()
	hash, unknown, err = v.matchKnown(hashes, fast) // another client may have shown it meanwhile
	if len(unknown) == 0 {
		return hash, err
	}
	if !backoff.Sleep(ctx, time.Until(q.next)) {
		return "", errBusy
	}
	if !returning {
		since = time.Now() // or a long queue of guesses would go before the first login of another client
	}
	if !v.turn.lock(ctx, since) {
		return "", errBusy
	}
	defer v.turn.unlock()

	hash, unknown, err = v.matchKnown(hashes, fast)
	for _, slow := range unknown {
		began := time.Now()
		right := v.matches(slow, password)
		v.fastest = min(v.fastest, time.Since(began))
		v.remember(slow, fast, right)
		if right {
			return slow, nil
		}
	}
	q.next = time.Now().Add(wrongRest * time.Duration(len(unknown)) * v.fastest)
	return hash, err
}

// queueOf returns the queue of a client. The seed decides which clients share one.
func (v *verifier) queueOf(client string) *queue {
	return &v.queues[maphash.String(v.seed, client)%queuesMax]
}

// matchKnown is match for the fast hash of a password, without slow hashes. With an error it returns those that remain
// to be tried.
func (v *verifier) matchKnown(hashes []string, fast string) (hash string, unknown []string, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, hash := range hashes {
		switch stored := cmp.Or(v.known[hash], hash); {
		case equal(stored, fast):
			return hash, nil, nil
		case strings.HasPrefix(stored, slowPrefix):
			if _, wrong := v.wrong[newTry(hash, fast)]; !wrong {
				unknown = append(unknown, hash)
			}
		}
	}
	return "", unknown, errWrongPassword
}

// firstCame returns since when a password has been waiting, and whether that was before this login.
func (v *verifier) firstCame(t try) (since time.Time, returning bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	since, returning = v.waiting[t]
	if !returning {
		if len(v.waiting) >= triesMax {
			clear(v.waiting)
		}
		since = time.Now()
		v.waiting[t] = since
	}
	return since, returning
}

// remember keeps whether a slow hash is that of a password.
func (v *verifier) remember(hash, fast string, right bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	t := newTry(hash, fast)
	delete(v.waiting, t)
	if right {
		if len(v.known) >= knownMax {
			clear(v.known)
		}
		v.known[hash] = fast
		return
	}
	if len(v.wrong) >= triesMax {
		clear(v.wrong)
	}
	v.wrong[t] = struct{}{}
}
