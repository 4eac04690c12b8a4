package rows

import (
	"bytes"
	"encoding/json"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool"
	"github.com/quorate/quorate/internal/text/shellword"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// Condition makes a change depend on what the administrator has seen. It is checked in the transaction of the change, which
// otherwise fails with quorate.CodeConflict. The zero Condition always holds.
type Condition struct {
	// If has the form of a patch, and holds if the row has the values that it names. Other fields may change meanwhile.
	// null expects that a map lacks a key, that a pointer, a list or a map is empty, or that JSON omits a field as empty.
	If json.RawMessage `json:"if,omitempty"`
	// IfLine is a line of Get. It holds if the whole row is unchanged, with what JSON does not show and with its expiry.
	IfLine json.RawMessage `json:"if_line,omitempty"`
	// IfAbsent holds if the row does not exist. Only Put takes it.
	IfAbsent bool `json:"if_absent,omitempty"`
}

// expiryTolerance is how far the expiry in a line may be from the row's. An expiry is stored in log time, and each node converts
// it with its own clock.
const expiryTolerance = time.Second

func (c Condition) isZero() bool { return c.If == nil && c.IfLine == nil && !c.IfAbsent }

// validate refuses a condition that an unset variable or a failed command may have left empty, since it would always hold.
func (c Condition) validate(mayBeAbsent bool) error {
	switch {
	case c.If != nil && (namesNothing(c.If) || string(trimmed(c.If)) == "null"):
		return quorate.Errorf(quorate.CodeInvalid, "the condition names no field")
	case c.If != nil && !json.Valid(c.If), c.IfLine != nil && !json.Valid(c.IfLine):
		return quorate.Errorf(quorate.CodeInvalid, "the condition is not JSON")
	case c.IfAbsent && !mayBeAbsent:
		return quorate.Errorf(quorate.CodeInvalid, "only put can require that the row does not exist")
	case c.IfAbsent && (c.If != nil || c.IfLine != nil):
		return quorate.Errorf(quorate.CodeInvalid, "a row cannot both be absent and have values")
	}
	return nil
}

func trimmed(raw json.RawMessage) json.RawMessage { return bytes.Trim(raw, jsonwire.Space) }

// namesNothing reports whether a text is blank or an empty object.
func namesNothing(raw json.RawMessage) bool {
	text := trimmed(raw)
	rest, isObject := bytes.CutPrefix(text, []byte("{"))
	return len(text) == 0 || isObject && string(trimmed(rest)) == "}"
}

// check returns an error unless a condition holds for the row that was found at a key.
func (e *Editor) check(c Condition, at, found core.Row) error {
	switch exists := found.Stored != nil; {
	case c.IfAbsent && exists:
		return quorate.Errorf(quorate.CodeConflict, "%s exists already", e.name(at))
	case c.IfAbsent, c.isZero():
		return nil
	case !exists:
		return quorate.Errorf(quorate.CodeConflict, "the condition does not hold, because there is no %s", e.name(at))
	}
	if c.IfLine != nil {
		if err := e.checkLine(c.IfLine, at, found); err != nil {
			return err
		}
	}
	if c.If == nil {
		return nil
	}
	other, err := rowtool.CompareRow(e.service(), found, trimmed(c.If))
	if err != nil {
		return invalid(e.name(at), err)
	}
	if other != nil {
		return quorate.Errorf(quorate.CodeConflict, "the condition does not hold, because %s now has %.1000s", e.name(at), shellword.JSON(string(other)))
	}
	return nil
}

func (e *Editor) checkLine(line json.RawMessage, at, found core.Row) error {
	service := e.service()
	seen, err := rowtool.DecodeShown(service, line)
	switch {
	case err != nil:
		return invalid("the condition is not a line of rows get", err)
	case seen.Stored == nil, !bytes.Equal(seen.Key, at.Key) && !bytes.Equal(seen.Key, found.Key):
		return quorate.Errorf(quorate.CodeInvalid, "the condition is not a line of %s", e.name(at))
	case seen.Table != found.Table, !rowtool.SameContent(service, seen, found):
		return quorate.Errorf(quorate.CodeConflict, "%s has changed since that line was read", e.name(at))
	case seen.Expiry.Sub(found.Expiry).Abs() > expiryTolerance:
		return quorate.Errorf(quorate.CodeConflict, "the expiry of %s has changed since that line was read", e.name(at))
	}
	return nil
}
