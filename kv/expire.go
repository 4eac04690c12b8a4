package kv

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// Expire sets the expiry of a key and returns whether it did: false if the key does not exist or a
// condition does not hold. If the expiry is not in the future, the key is deleted immediately.
type Expire struct {
	Key   Key
	TTL   *int64 `json:"ttl" unit:"ms" doc:"time to live"`
	Until *int64 `doc:"expiry in milliseconds since 1970, instead of ttl"`
	NX    *bool  `json:"nx" doc:"only if the key has no expiry"`
	XX    *bool  `json:"xx" doc:"only if the key has an expiry"`
	// For GT and LT, a key without an expiry counts as expiring later than any time.
	GT *bool `json:"gt" doc:"only if the new expiry is later"`
	LT *bool `json:"lt" doc:"only if the new expiry is earlier"`
}

// Validate returns an error if the key is invalid or options contradict each other.
func (e Expire) Validate() error {
	switch {
	case (e.TTL == nil) == (e.Until == nil):
		return quorate.Errorf(quorate.CodeInvalid, "set either ttl or until")
	case isSet(e.NX) && (isSet(e.XX) || isSet(e.GT) || isSet(e.LT)):
		return quorate.Errorf(quorate.CodeInvalid, "nx cannot be combined with xx, gt or lt")
	case isSet(e.GT) && isSet(e.LT):
		return quorate.Errorf(quorate.CodeInvalid, "gt and lt cannot be combined")
	}
	return checkRecord(e.Key)
}

// Apply implements quorate.Command.
func (e Expire) Apply(tx *quorate.Tx) (bool, error) {
	if err := bridge.Refusal(tx, e.Validate()); err != nil {
		return false, err
	}
	end, err := expiryOf(tx, e.TTL, e.Until)
	if err != nil {
		return false, err
	}
	value, found := read(tx, e.Key)
	if !found {
		return false, nil
	}
	before := records(tx).Expiry(tx, e.Key)
	if !e.holds(end, unixMilli(before.Add(-tx.ClockAhead()).UnixMilli()), !before.IsZero()) {
		return false, nil
	}
	storeUntil(tx, e.Key, value, end)
	return true, nil
}

// holds reports whether the conditions hold for a key that expires at before, if expires is true.
func (e Expire) holds(end, before unixMilli, ends bool) bool {
	switch {
	case isSet(e.NX) && ends, isSet(e.XX) && !ends:
		return false
	case isSet(e.GT):
		return ends && end > before
	case isSet(e.LT):
		return !ends || end < before
	}
	return true
}

// TTL returns the time to live of a key, or an error with code quorate.CodeNotFound.
type TTL struct{ Key Key }

// Lifetime describes when a key expires. Both fields are nil if it has no expiry.
type Lifetime struct {
	// TTL is the time to live in milliseconds.
	TTL *int64 `json:"ttl" unit:"ms" doc:"time to live"`
	// Until is the expiry in milliseconds since 1970.
	Until *int64 `doc:"expiry in milliseconds since 1970"`
}

// Validate returns an error if the key is invalid.
func (t TTL) Validate() error { return checkRecord(t.Key) }

// Read implements quorate.Query.
func (t TTL) Read(view *quorate.View) (Lifetime, error) {
	if _, found := records(view).Get(view, t.Key); !found {
		return Lifetime{}, notFound(t.Key)
	}
	expiry := records(view).Expiry(view, t.Key)
	if expiry.IsZero() {
		return Lifetime{}, nil
	}
	until := expiry.Add(-view.ClockAhead()).UnixMilli()
	left := max(until-wallNow(view).UnixMilli(), 0)
	return Lifetime{TTL: &left, Until: &until}, nil
}

// Persist removes the expiry of a key and returns whether it had one.
type Persist struct{ Key Key }

// Validate returns an error if the key is invalid.
func (p Persist) Validate() error { return checkRecord(p.Key) }

// Apply implements quorate.Command.
func (p Persist) Apply(tx *quorate.Tx) (bool, error) {
	if err := bridge.Refusal(tx, p.Validate()); err != nil {
		return false, err
	}
	value, found := read(tx, p.Key)
	if !found || records(tx).Expiry(tx, p.Key).IsZero() {
		return false, nil
	}
	store(tx, p.Key, value)
	return true, nil
}

// GetEx returns the value of a key, or an error with code quorate.CodeNotFound, and changes
// its expiry. Without options it does the same as Get, but through the log.
type GetEx struct {
	Key     Key
	TTL     *int64 `json:"ttl" unit:"ms" doc:"new time to live"`
	Until   *int64 `doc:"new expiry in milliseconds since 1970, instead of ttl"`
	Persist *bool  `doc:"remove the expiry"`
}

// Validate returns an error if the key is invalid or options contradict each other.
func (g GetEx) Validate() error {
	if err := checkLifetime(g.TTL, g.Until, "persist", g.Persist); err != nil {
		return err
	}
	return checkRecord(g.Key)
}

// Apply implements quorate.Command.
func (g GetEx) Apply(tx *quorate.Tx) (quorate.Value, error) {
	if err := bridge.Refusal(tx, g.Validate()); err != nil {
		return quorate.Value{}, err
	}
	value, found, err := readString(tx, g.Key)
	if err != nil {
		return quorate.Value{}, err
	}
	if !found {
		return quorate.Value{}, notFound(g.Key)
	}
	if isSet(g.Persist) {
		_, err := Persist{Key: g.Key}.Apply(tx)
		return value, err
	}
	if g.TTL == nil && g.Until == nil {
		return value, nil
	}
	end, err := expiryOf(tx, g.TTL, g.Until)
	if err != nil {
		return quorate.Value{}, err
	}
	storeUntil(tx, g.Key, value, end)
	return value, nil
}
