package kv

import (
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// Put stores a value under a key and returns the value. If the NX or XX condition fails, the error has
// code quorate.CodeConflict and its Value is the current value, of kind None if there is none.
type Put struct {
	Key   Key
	Value quorate.Value
	// TTL is in milliseconds, at least 1. If none of TTL, Until and KeepTTL is set, the key does not
	// expire.
	TTL *int64 `json:"ttl" unit:"ms" doc:"time to live"`
	// Until deletes the key immediately if it is not in the future. A date in seconds, microseconds or nanoseconds
	// is refused, here and in Expire and GetEx.
	Until   *int64 `doc:"expiry in milliseconds since 1970, instead of ttl"`
	NX      *bool  `json:"nx" doc:"only if the key does not exist"`
	XX      *bool  `json:"xx" doc:"only if the key exists"`
	KeepTTL *bool  `json:"keepttl" doc:"keep the current expiry"`
}

// Validate returns an error if the key or the value is invalid or options contradict each other.
func (p Put) Validate() error {
	if err := checkRecord(p.Key, p.Value); err != nil {
		return err
	}
	if isSet(p.NX) && isSet(p.XX) {
		return quorate.Errorf(quorate.CodeInvalid, "nx and xx cannot be combined")
	}
	return checkLifetime(p.TTL, p.Until, "keepttl", p.KeepTTL)
}

// Apply implements quorate.Command.
func (p Put) Apply(tx *quorate.Tx) (quorate.Value, error) {
	if err := bridge.Refusal(tx, p.Validate()); err != nil {
		return quorate.Value{}, err
	}
	end, err := p.expiry(tx)
	if err != nil {
		return quorate.Value{}, err
	}
	if isSet(p.NX) || isSet(p.XX) {
		if _, err := p.admit(tx); err != nil {
			return quorate.Value{}, err
		}
	}
	p.store(tx, end)
	return p.Value, nil
}

// expiry returns the expiry that the options set, 0 if none. It fails if that is out of range,
// whether or not the key exists.
func (p *Put) expiry(tx *quorate.Tx) (unixMilli, error) {
	if p.TTL == nil && p.Until == nil {
		return 0, nil
	}
	return expiryOf(tx, p.TTL, p.Until)
}

// admit returns the current value, or a conflict if NX or XX refuses to replace it.
func (p *Put) admit(tx *quorate.Tx) (quorate.Value, error) {
	value, found := read(tx, p.Key)
	switch {
	case found && isSet(p.NX):
		return quorate.Value{}, conflict(tx, value, "key %.64q already exists", string(p.Key))
	case !found && isSet(p.XX):
		return quorate.Value{}, conflict(tx, value, "key %.64q does not exist", string(p.Key))
	}
	return value, nil
}

func (p *Put) store(tx *quorate.Tx, end unixMilli) {
	forgetReads(tx)
	switch {
	case p.TTL != nil || p.Until != nil:
		storeUntil(tx, p.Key, p.Value, end)
	case isSet(p.KeepTTL):
		storeKeepExpiry(tx, p.Key, p.Value)
	default:
		store(tx, p.Key, p.Value)
	}
}

// GetPut stores a value under a key as Put does and returns the old value, of kind None if there
// was none.
type GetPut Put

// Validate returns the same errors as Put.Validate.
func (g GetPut) Validate() error { return Put(g).Validate() }

// Apply implements quorate.Command.
func (g GetPut) Apply(tx *quorate.Tx) (quorate.Value, error) {
	if err := bridge.Refusal(tx, g.Validate()); err != nil {
		return quorate.Value{}, err
	}
	put := Put(g)
	end, err := put.expiry(tx)
	if err != nil {
		return quorate.Value{}, err
	}
	before, err := put.admit(tx)
	if err == nil {
		err = checkString(g.Key, before)
	}
	if err != nil {
		return quorate.Value{}, err
	}
	put.store(tx, end)
	return before, nil
}

// MPut stores values under keys, all or none, and returns how many.
type MPut struct {
	// NX fails with an error with code quorate.CodeConflict. Its Value is the value of the first
	// key that exists.
	NX *bool `json:"nx" doc:"only if none of the keys exists"`
	// An integer key is the text of its digits. If a key occurs more than once, its last value
	// wins.
	Pairs []quorate.Value `doc:"alternating keys and values"`
}

// Validate returns an error if a key or a value is invalid.
func (m MPut) Validate() error {
	if len(m.Pairs) == 0 || len(m.Pairs)%2 != 0 {
		return quorate.Errorf(quorate.CodeInvalid, "pairs must alternate keys and values, but has %d elements", len(m.Pairs))
	}
	for i := 0; i < len(m.Pairs); i += 2 {
		if err := checkRecord(m.key(i), m.Pairs[i], m.Pairs[i+1]); err != nil {
			return err
		}
	}
	return nil
}

func (m MPut) key(i int) Key { return Key(m.Pairs[i].String()) }

// Apply implements quorate.Command.
func (m MPut) Apply(tx *quorate.Tx) (int64, error) {
	if err := bridge.Refusal(tx, m.Validate()); err != nil {
		return 0, err
	}
	for i := 0; isSet(m.NX) && i < len(m.Pairs); i += 2 {
		if value, found := read(tx, m.key(i)); found {
			return 0, conflict(tx, value, "key %.64q already exists", string(m.key(i)))
		}
	}
	forgetReads(tx)
	for i := 0; i < len(m.Pairs); i += 2 {
		store(tx, m.key(i), m.Pairs[i+1])
	}
	return int64(len(m.Pairs) / 2), nil
}

// Cas stores a value under a key if the current value equals Expect, and returns the new value.
// Otherwise the error has code quorate.CodeConflict and its Value is the current value, of kind
// None if there is none.
type Cas struct {
	Key   Key
	Value quorate.Value
	// Expect is of the same kind as the current value.
	Expect *quorate.Value `doc:"current value; without it, the key must not exist"`
	// TTL, Until and KeepTTL are as in Put. If none of them is set, the key no longer expires.
	TTL     *int64 `json:"ttl" unit:"ms" doc:"time to live"`
	Until   *int64 `doc:"expiry in milliseconds since 1970, instead of ttl"`
	KeepTTL *bool  `json:"keepttl" doc:"keep the current expiry"`
}

// Validate returns an error if the key or a value is invalid or options contradict each other.
func (c Cas) Validate() error {
	if c.Expect != nil {
		if err := checkRecord(c.Key, c.Value, *c.Expect); err != nil {
			return err
		}
	}
	return c.put().Validate()
}

// put returns the command that stores the value once the comparison has succeeded.
func (c Cas) put() Put {
	return Put{Key: c.Key, Value: c.Value, TTL: c.TTL, Until: c.Until, KeepTTL: c.KeepTTL}
}

// Apply implements quorate.Command.
func (c Cas) Apply(tx *quorate.Tx) (quorate.Value, error) {
	if err := bridge.Refusal(tx, c.Validate()); err != nil {
		return quorate.Value{}, err
	}
	put := c.put()
	end, err := put.expiry(tx)
	if err != nil {
		return quorate.Value{}, err
	}
	value, found := read(tx, c.Key)
	if found != (c.Expect != nil) || found && !value.Equal(*c.Expect) {
		return quorate.Value{}, conflict(tx, value, "key %.64q does not have the expected value", string(c.Key))
	}
	put.store(tx, end)
	return c.Value, nil
}

// conflict is the error of a command whose condition the current value does not meet.
func conflict(tx *quorate.Tx, current quorate.Value, format string, args ...any) error {
	err := quorate.Errorf(quorate.CodeConflict, format, args...)
	err.Value = shown(tx, current)
	return err
}

// checkLifetime returns an error if more than one option sets the expiry, or if it is out of range.
func checkLifetime(ttl, until *int64, other string, on *bool) error {
	var names []string
	if ttl != nil {
		names = append(names, "ttl")
	}
	if until != nil {
		names = append(names, "until")
	}
	if isSet(on) {
		names = append(names, other)
	}
	switch {
	case len(names) > 1:
		return quorate.Errorf(quorate.CodeInvalid, "%s cannot be combined", strings.Join(names, " and "))
	case ttl != nil && *ttl < 1:
		return quorate.Errorf(quorate.CodeInvalid, "a ttl of %d is below 1 millisecond", *ttl)
	case until != nil && *until < 1:
		return quorate.Errorf(quorate.CodeInvalid, "until %d is before 1970", *until)
	}
	return nil
}
