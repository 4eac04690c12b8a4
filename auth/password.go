package auth

import (
	"cmp"
	"context"
	"crypto/pbkdf2"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"fmt"
	"hash/maphash"
	"math"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/backoff"
)

// This file hashes passwords, and compares a password with the stored hashes of a user. There are two kinds of hash:
//
//   - A generated password cannot be guessed. It is stored as its fast hash, which is its SHA-256 in hex, as in Redis.
//     Every password of 64 or more hex digits is taken to be generated.
//   - Any other password is stored as a slow hash, pbkdf2:SALT:HASH, so that a backup does not give it away.
//
// A slow hash takes about 100 ms of a processor, and anybody who can connect can ask for one. The verifier must keep such
// guesses from exhausting the node, and must still let the right password through. A login passes three stages:
//
//  1. It is answered immediately if a fast hash or a remembered result decides it. That is the usual case.
//  2. It waits in the queue for its address. After a wrong password, that queue pauses.
//  3. It waits for the node's single turn to compute slow hashes.
//
// Invariants:
//
//   - The work and the waits for a wrong password do not depend on the user, or they would reveal that the user exists. Each
//     name costs as many slow hashes as the user with the most of them, also if the right password is remembered. So a
//     cluster with only generated passwords computes none.
//   - The verifier computes one slow hash at a time. One queue's guesses get about a tenth of a processor, and only one
//     login of each queue competes for the turn. So they delay the first login of another client by about one guess.
//   - The right password may share a queue with guesses. Two rules let it through: a wrong password is hashed only once,
//     and a password that is sent again after errBusy keeps its place before newer passwords.
//   - What the verifier remembers is only a cache, and bounded. It is consulted only for the hashes that the user has now,
//     so a removed password never matches. It holds hashes, and no password.
//   - Locks are taken in this order: a queue, the turn, verifier.mu.

const (
	// slowPrefix begins a slow hash.
	slowPrefix = "pbkdf2:"
	// slowRounds is what OWASP recommends for PBKDF2 with SHA-256: about 100 ms.
	slowRounds = 600_000
	// generatedBytes is the randomness in a generated password.
	generatedBytes = 32
)

// NewPassword returns a random password of 64 hex digits. Logins with it are cheap, and it is a bearer token.
func NewPassword() string { return randomHex(generatedBytes) }

// randomHex returns a number of random bytes, in hex.
func randomHex(bytes int) string {
	random := make([]byte, bytes)
	rand.Read(random)
	return hex.EncodeToString(random)
}

// newHash returns the hash to store for a password. A password that looks like a result of NewPassword is taken to be random.
func newHash(password string) string {
	raw, err := hex.DecodeString(password)
	if looksGenerated := err == nil && len(raw) >= generatedBytes; looksGenerated {
		return fastHash(password)
	}
	return slowHash(rand.Text(), password)
}

// fastHash returns the SHA-256 of a password, in hex.
func fastHash(password string) string {
	sum := sha256.Sum256([]byte(password))
	return hex.EncodeToString(sum[:])
}

// slowHash returns the slow hash of a password with a salt, in the form in which it is stored.
func slowHash(salt, password string) string {
	// The input is the fast hash and not the password, because HMAC treats some passwords as equal, such as "a" and "a\x00".
	key, err := pbkdf2.Key(sha256.New, fastHash(password), []byte(salt), slowRounds, sha256.Size)
	if err != nil {
		panic(err) // Key fails only for lengths that are not used here
	}
	return slowPrefix + salt + ":" + hex.EncodeToString(key)
}

// matches reports whether a password has a stored hash of either kind. Its cost is not limited: logins use a verifier.
func matches(hash, password string) bool {
	if rest, slow := strings.CutPrefix(hash, slowPrefix); slow {
		salt, _, _ := strings.Cut(rest, ":")
		return equal(hash, slowHash(salt, password))
	}
	return equal(hash, fastHash(password))
}

// equal compares two hashes in a time that does not reveal where they differ.
func equal(a, b string) bool { return subtle.ConstantTimeCompare([]byte(a), []byte(b)) == 1 }

const (
	// queuesMax is the number of queues. Clients are spread over them by a hash of their address. The name has no part in it,
	// because a client can invent names, and would get all queues.
	queuesMax = 256
	// After a wrong password, a queue pauses for wrongRest times as long as its hashes take on an idle processor.
	wrongRest = 9
	// waitMax bounds how long a login waits for its queue and the turn together.
	waitMax = 5 * time.Second
	// knownMax bounds verifier.known. It has room for all passwords of all users, and for as many removed passwords.
	knownMax = 2 * acl.UsersMax * acl.HashesMax
	// triesMax bounds verifier.wrong and verifier.waiting. An element has about 100 bytes, so both maps together have 6 MiB.
	// 10,000 connections that each wait for waitMax take 16 s to fill verifier.waiting.
	triesMax = 32 << 10
)

// verifier checks passwords at a bounded cost. It is safe for concurrent use.
type verifier struct {
	// matches is the function of that name, except in tests.
	matches func(hash, password string) bool
	// turn is locked while slow hashes are computed. A line is a lock that goes to the waiter with the earliest time.
	turn line
	// fastest is the least time that a slow hash has taken. Pauses are based on it, so that load does not lengthen them.
	// turn guards it.
	fastest time.Duration
	queues  [queuesMax]queue
	// seed is random, so a client cannot choose with whom it shares a queue.
	seed maphash.Seed
	// census belongs to the list of users of the last login; nil at first.
	census atomic.Pointer[census]

	// mu guards the maps below. A full map is cleared, which only costs hashes or places in a queue.
	mu sync.Mutex
	// known maps a slow hash to the fast hash of its password, once a client has shown that password.
	known map[string]string
	// wrong has the tries that have failed.
	wrong map[try]struct{}
	// waiting maps a try that has not been hashed yet to the time at which it first came.
	waiting map[try]time.Time
}

// queue is a lock for the clients that share a pause after wrong passwords.
type queue struct {
	line
	// next is the end of the pause, before which the holder of the lock must not ask for the turn. The lock guards it.
	next time.Time
}

// account is what the password for one name is compared with. A name without an enabled user has an account too.
type account struct {
	// hashes are the stored hashes of the user, of both kinds.
	hashes []string
	// cost is the number of slow hashes that a wrong password takes. It is the same for all names.
	cost int
	// id is census.digest and the name. With only the user's own hashes in it, a repeated guess
	// would become slow again just when that user is created or changed.
	id string
}

// census is what the accounts of one list of users have in common. It is immutable.
type census struct {
	users *acl.List
	// cost is the largest number of slow hashes that an enabled user has, and digest identifies all those hashes.
	cost   int
	digest string
}

func newCensus(users *acl.List) *census {
	c := &census{users: users}
	digest := sha256.New()
	for _, name := range append(users.Names(), acl.Root) {
		user := users.Named(name)
		if slow := slowOnes(user.Hashes); user.On && len(slow) > 0 {
			c.cost = max(c.cost, len(slow))
			fmt.Fprintln(digest, name, slow)
		}
	}
	c.digest = string(digest.Sum(nil))
	return c
}

// accountOf returns the account for a name, which has some stored hashes among the given users.
func (v *verifier) accountOf(users *acl.List, name string, hashes []string) account {
	c := v.census.Load()
	if c == nil || c.users != users {
		c = newCensus(users)
		v.census.Store(c)
	}
	return account{hashes: hashes, cost: c.cost, id: c.digest + name}
}

// slowOnes returns the slow hashes among some stored hashes.
func slowOnes(hashes []string) []string {
	return slices.DeleteFunc(slices.Clone(hashes), func(hash string) bool { return !strings.HasPrefix(hash, slowPrefix) })
}

// decoyHash takes as long to compare as any slow hash. No password matches it, because its HASH is empty.
const decoyHash = slowPrefix + "decoy:"

// slowHashes returns the slow hashes of the account, and then as many decoys as its cost requires.
func (a account) slowHashes() []string {
	slow := slowOnes(a.hashes)
	for len(slow) < a.cost {
		slow = append(slow, decoyHash)
	}
	return slow
}

// try identifies one password that is tried against one account.
type try [sha256.Size]byte

// newTry returns the try for an account and the fast hash of a password.
func newTry(a account, fast string) try { return sha256.Sum256([]byte(a.id + fast)) }

func newVerifier() *verifier {
	return &verifier{
		matches: matches, fastest: math.MaxInt64, seed: maphash.MakeSeed(),
		known: make(map[string]string), wrong: make(map[try]struct{}), waiting: make(map[try]time.Time),
	}
}

var errBusy = quorate.Errorf(quorate.CodeUnavailable, "too many passwords are waiting to be checked; try again")

// match returns which of the stored hashes of an account belongs to a password. The address of the client selects the queue.
// The error is errWrongPassword if no hash matches, and errBusy if the password could not be checked within waitMax.
func (v *verifier) match(ctx context.Context, address string, a account, password string) (string, error) {
	fast := fastHash(password)
	t := newTry(a, fast)
	if hash, decided, err := v.recall(a, t, fast); decided {
		return hash, err
	}

	ctx, cancel := context.WithTimeout(ctx, waitMax)
	defer cancel()
	since, returning := v.firstCame(t)
	q := v.queueOf(address)
	if !q.lock(ctx, since) {
		return "", errBusy
	}
	defer q.unlock()
	// Each wait is followed by another look, because another login may have decided the password meanwhile. So a pool of
	// connections with the same password costs one hash.
	if hash, decided, err := v.recall(a, t, fast); decided {
		return hash, err
	}
	if !backoff.Sleep(ctx, time.Until(q.next)) {
		return "", errBusy
	}

	if !returning {
		// A new password gets no credit for its time in the queue. Otherwise the guesses from a long queue would all be
		// older than the first login of another client, and get the turn before it.
		since = time.Now()
	}
	if !v.turn.lock(ctx, since) {
		return "", errBusy
	}
	defer v.turn.unlock()
	if hash, decided, err := v.recall(a, t, fast); decided {
		return hash, err
	}
	for _, slow := range a.slowHashes() {
		began := time.Now()
		right := v.matches(slow, password)
		v.fastest = min(v.fastest, time.Since(began))
		if right {
			v.rememberRight(t, slow, fast)
			return slow, nil
		}
	}
	v.rememberWrong(t)
	q.next = time.Now().Add(wrongRest * time.Duration(a.cost) * v.fastest)
	return "", errWrongPassword
}

// queueOf returns the queue of an address.
func (v *verifier) queueOf(address string) *queue {
	return &v.queues[maphash.String(v.seed, address)%queuesMax]
}

// recall returns the result of match for the password with a fast hash, if it is decided without a slow hash.
//
// A password that differs from the known password of a slow hash is surely wrong. But it is not decided, because the quick
// refusal would reveal the user.
func (v *verifier) recall(a account, t try, fast string) (hash string, decided bool, err error) {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, hash := range a.hashes {
		if equal(cmp.Or(v.known[hash], hash), fast) {
			return hash, true, nil
		}
	}
	if _, knownWrong := v.wrong[t]; knownWrong || a.cost == 0 {
		return "", true, errWrongPassword
	}
	return "", false, nil
}

// firstCame notes that a password waits to be hashed, and returns since when. returning is true if an earlier login has
// brought the same password, and it has not been hashed yet.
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

// rememberRight notes that a slow hash belongs to the password with a fast hash, and ends the wait of its try.
func (v *verifier) rememberRight(t try, hash, fast string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.waiting, t)
	if len(v.known) >= knownMax {
		clear(v.known)
	}
	v.known[hash] = fast
}

// rememberWrong notes that a try has failed, and ends its wait.
func (v *verifier) rememberWrong(t try) {
	v.mu.Lock()
	defer v.mu.Unlock()
	delete(v.waiting, t)
	if len(v.wrong) >= triesMax {
		clear(v.wrong)
	}
	v.wrong[t] = struct{}{}
}
