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
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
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
	// time that it took.
	wrongRest = 9
	// waitMax bounds how long a login waits for its turn.
	waitMax = 5 * time.Second
	// knownMax bounds the remembered passwords, with some that have been removed.
	knownMax = 2 * acl.UsersMax * acl.HashesMax
)

// verifier checks passwords at a bounded cost. It computes one slow hash at a time, and none for a stored
// hash whose password it has seen. So an address that guesses at a user gets a tenth of a processor,
// and delays the first login of others by one guess.
type verifier struct {
	// turn has an element while a hash is computed.
	turn chan struct{}
	// A queue holds the time at which its next client may have the turn. That client takes it out.
	queues [queuesMax]chan time.Time
	seed   maphash.Seed

	// mu guards known, which maps slow hashes to fast ones.
	mu    sync.Mutex
	known map[string]string
}

func newVerifier() *verifier {
	v := &verifier{turn: make(chan struct{}, 1), seed: maphash.MakeSeed(), known: make(map[string]string)}
	for i := range v.queues {
		v.queues[i] = make(chan time.Time, 1)
		v.queues[i] <- time.Time{}
	}
	return v
}

var errBusy = quorate.Errorf(quorate.CodeUnavailable, "too many passwords are waiting to be checked; try again")

// match returns the hash of a password among those of a user, or errWrongPassword.
func (v *verifier) match(ctx context.Context, client string, hashes []string, password string) (string, error) {
	if hash, unknown, err := v.matchKnown(hashes, password); len(unknown) == 0 {
		return hash, err
	}
	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	var next time.Time
	queue := v.queues[maphash.String(v.seed, client)%queuesMax]
	select {
	case next = <-queue:
		defer func() { queue <- next }()
	case <-ctx.Done():
		return "", errBusy
	}
	select {
	case <-time.After(time.Until(next)):
	case <-ctx.Done():
		return "", errBusy
	}
	select {
	case v.turn <- struct{}{}:
		defer func() { <-v.turn }()
	case <-ctx.Done():
		return "", errBusy
	}

	began := time.Now()
	hash, unknown, err := v.matchKnown(hashes, password) // another client may have shown it meanwhile
	if i := slices.IndexFunc(unknown, func(hash string) bool { return matches(hash, password) }); i >= 0 {
		v.remember(unknown[i], password)
		return unknown[i], nil
	}
	next = time.Now().Add(wrongRest * time.Since(began))
	return hash, err
}

// matchKnown is match without slow hashes. With an error it returns those that remain to be tried.
func (v *verifier) matchKnown(hashes []string, password string) (hash string, unknown []string, err error) {
	fast := fastHash(password)
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, hash := range hashes {
		switch stored := cmp.Or(v.known[hash], hash); {
		case equal(stored, fast):
			return hash, nil, nil
		case strings.HasPrefix(stored, slowPrefix):
			unknown = append(unknown, hash)
		}
	}
	return "", unknown, errWrongPassword
}

func (v *verifier) remember(hash, password string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	if len(v.known) >= knownMax {
		clear(v.known)
	}
	v.known[hash] = fastHash(password)
}
