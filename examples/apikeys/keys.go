package main

import (
	"crypto/rand"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/lease"
)

const (
	keysMax       = 100 // of one tenant
	usesPerMinute = 60
	auditKept     = 90 * 24 * time.Hour
)

// Ref names an API key. Listings are sorted by tenant first, so that one bound excludes all other tenants.
type Ref struct{ Tenant, Name string }

// Key is an API key. Its secret is derived from ID, and is not stored.
type Key struct {
	ID, Owner string
	Expires   time.Time
}

// Event is a line of a tenant's audit trail.
type Event struct {
	At             time.Time
	Who, What, Key string
}

// ownerKey ends with the name, so that List can select an owner and a prefix together.
type ownerKey struct{ Tenant, Owner, Name string }

type eventKey struct {
	Tenant string
	Number int64
}

var (
	keys    = quorate.NewTable[Ref, Key]("keys")
	byID    = quorate.NewUniqueIndex(keys, "keys.id", func(_ Ref, k Key) (string, bool) { return k.ID, true })
	byOwner = quorate.NewIndex(keys, "keys.owner", func(r Ref, k Key) (ownerKey, bool) { return ownerKey{r.Tenant, k.Owner, r.Name}, true })
	count   = quorate.NewCounters[string]("count")
	events  = quorate.NewTable[eventKey, Event]("events")
	numbers = quorate.NewCounters[string]("numbers")

	expire = quorate.Schedule(keys, "keys.expires",
		func(_ Ref, k Key) (time.Time, bool) { return k.Expires, !k.Expires.IsZero() },
		func(tx *quorate.Tx, r Ref, _ Key) error {
			remove(tx, r, "expired")
			return nil
		})

	errNoKey   = quorate.Errorf(quorate.CodeNotFound, "no such key")
	errLimited = quorate.Errorf("rate_limited", "the key was used %d times in this minute", usesPerMinute)
)

// userOf returns the caller's name within its tenant.
func userOf(tx *quorate.Tx, tenant string) string { return strings.TrimPrefix(tx.Caller(), tenant+"/") }

func record(tx *quorate.Tx, r Ref, what string) {
	key := eventKey{r.Tenant, numbers.Add(tx, r.Tenant, 1)}
	events.PutWithExpiry(tx, key, Event{tx.Now(), userOf(tx, r.Tenant), what, r.Name}, tx.Now().Add(auditKept))
}

func remove(tx *quorate.Tx, r Ref, why string) {
	keys.Delete(tx, r)
	count.Add(tx, r.Tenant, -1)
	record(tx, r, why)
}

// Create adds a key that belongs to the caller.
type Create struct {
	Name   string
	Tenant string        `default:""`
	TTL    time.Duration `default:"0s"`
}

// Validate implements quorate.Validator.
func (c Create) Validate() error {
	if c.Tenant == "" || c.Name == "" || len(c.Name) > 64 || c.TTL < 0 {
		return quorate.Errorf(quorate.CodeInvalid, "a key needs a tenant and a name of 1 to 64 bytes, and its ttl must not be negative")
	}
	return nil
}

// Apply implements quorate.Command.
func (c Create) Apply(tx *quorate.Tx) (Key, error) {
	r, k := Ref{c.Tenant, c.Name}, Key{ID: rand.Text(), Owner: userOf(tx, c.Tenant)}
	if _, ok := keys.Get(tx, r); ok {
		return Key{}, quorate.Errorf(quorate.CodeConflict, "the tenant has a key with this name")
	}
	if count.Add(tx, c.Tenant, 1) > keysMax {
		return Key{}, quorate.Errorf("quota", "the tenant has %d keys: revoke one first", keysMax)
	}
	if c.TTL > 0 {
		k.Expires = tx.Now().Add(c.TTL)
	}
	keys.Put(tx, r, k)
	record(tx, r, "created")
	return k, nil
}

// Revoke deletes a key.
type Revoke Ref

// Apply implements quorate.Command.
func (r Revoke) Apply(tx *quorate.Tx) (bool, error) {
	if _, ok := keys.Get(tx, Ref(r)); !ok {
		return false, errNoKey
	}
	remove(tx, Ref(r), "revoked")
	return true, nil
}

// Use finds a key, and counts the use in the key-value service.
type Use struct{ ID string }

// Apply implements quorate.Command.
func (u Use) Apply(tx *quorate.Tx) (Ref, error) {
	r, k, ok := byID.Get(tx, u.ID)
	if !ok || !k.Expires.IsZero() && !k.Expires.After(tx.Now()) {
		return Ref{}, errNoKey
	}
	usage := kv.Key("usage:" + u.ID)
	uses, err := quorate.DoIn(tx, kv.Inc{Key: usage})
	if uses > usesPerMinute {
		return Ref{}, errLimited
	}
	if uses == 1 {
		_, err = quorate.DoIn(tx, kv.Expire{Key: usage, TTL: new(time.Minute.Milliseconds())})
	}
	return r, err
}

// Purge deletes some keys of a tenant for the holder of its lock, and reports whether more are left.
type Purge struct {
	Tenant string
	Token  uint64
}

// Apply implements quorate.Command.
func (p Purge) Apply(tx *quorate.Tx) (more bool, err error) {
	if !lease.Holds(tx, "purge:"+p.Tenant, p.Token) {
		return false, quorate.Errorf("fenced", "the token does not hold the lock")
	}
	page, err := quorate.AskIn(tx, List{Tenant: p.Tenant})
	for _, r := range page.Keys {
		remove(tx, r, "purged")
	}
	return page.More, err
}

// List returns the keys of a tenant by name, optionally those of one owner or with a prefix.
type List struct {
	Tenant               string
	Owner, Prefix, After string `default:""`
	Limit                *int   `default:"20"`
}

// Read implements quorate.Query.
func (l List) Read(view *quorate.View) (quorate.Page[Ref, Key], error) {
	if l.Owner != "" {
		return quorate.PageOf(view, byOwner.Range, l.After, *l.Limit, quorate.PrefixLast(ownerKey{l.Tenant, l.Owner, l.Prefix}))
	}
	return quorate.PageOf(view, keys.Range, l.After, *l.Limit, quorate.PrefixLast(Ref{l.Tenant, l.Prefix}))
}

// Trail returns the audit trail of a tenant, newest first.
type Trail struct {
	Tenant string
	After  string `default:""`
}

// Read implements quorate.Query.
func (t Trail) Read(view *quorate.View) (quorate.Page[eventKey, Event], error) {
	return quorate.PageOf(view, events.Backward, t.After, 20, quorate.PrefixFields(eventKey{Tenant: t.Tenant}, 1))
}

var service = quorate.Define("apikeys", kv.Service, lease.Service, keys, byID, byOwner, count, events, numbers, expire,
	quorate.Write[Create]("KEYS.CREATE", "Add an API key."),
	quorate.Write[Revoke]("KEYS.REVOKE", "Delete an API key."),
	quorate.Write[Use]("KEYS.USE", "Find an API key, and count its use."),
	quorate.Write[Purge]("KEYS.PURGE", "Delete some keys of a tenant."),
	quorate.Read[List]("KEYS.LIST", "List the keys of a tenant."),
	quorate.Read[Trail]("KEYS.TRAIL", "Return the audit trail of a tenant."),
)
