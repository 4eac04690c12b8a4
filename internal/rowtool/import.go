package rowtool

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/codec"
)

// ImportRow stores the row in a line of ExportRows, or returns core.ErrExpired or core.ErrNoRow. After any other error, the
// caller must fail the transaction.
func ImportRow(tx *core.Handle, line []byte) error {
	return core.RunStep(tx, func() error { return importRow(tx, line) })
}

func importRow(tx *core.Handle, line []byte) error {
	fields, key, content, err := rowjson.Split(line)
	if err != nil {
		return err
	}
	s := tx.Service()
	t, hasJSON := tableOf(s, fields.Table), key != nil || content != nil
	switch {
	case fields.Table == "", (key == nil) == (fields.StoredKey == nil), content == nil && fields.StoredRow == nil:
		return errors.New("a line needs table, key and row")
	case fields.Table == linksTable && !hasJSON:
		return importLink(tx, fields.StoredKey, fields.StoredRow)
	case t.isDropped() && hasJSON:
		return core.ErrNoRow
	case !t.HasValidName(), !s.MayHaveTable(fields.Table) && !t.Retired && hasJSON:
		return fmt.Errorf("there is no table %.64q in the service %s: if it was renamed, moved or dropped, use a release with that declaration", fields.Table, s.Name())
	case t.Raw && key == nil && len(fields.StoredKey) == 0:
		return errors.New("a raw key must not be empty")
	}
	if err := t.checkShapeNote(line); err != nil {
		return err
	}
	row := core.Row{Table: t.Name}
	if row.Key, row.Stored, err = t.decodeRow(s, &fields, key, content); err != nil {
		return fmt.Errorf("table %s: %w", t.Name, err)
	}
	if row.Expiry, err = rowjson.ParseExpiry(fields.Expires); err != nil {
		return fmt.Errorf(`field "expires" %w`, err)
	}
	return core.ImportRow(tx, row)
}

func importLink(tx *core.Handle, from, to []byte) error {
	if len(from) == 0 || len(to) == 0 {
		return errors.New("a link needs stored_key and stored_row")
	}
	core.ImportLink(tx, from, to)
	return core.ErrNoRow
}

// decodeRow returns what the table stores for the key and the row of a line, in the version of that line. Either is nil if the line
// has it as bytes.
func (t *table) decodeRow(s *core.Service, fields *rowjson.Fields, key, row json.RawMessage) (stateKey, stored []byte, err error) {
	both := row != nil && fields.StoredRow != nil
	if fields.Version == 0 && t.RowType != nil { // a release without the table exports the version as a part of the row
		fields.Version, fields.StoredRow = codec.SplitVersion(fields.StoredRow)
	}
	version := cmp.Or(fields.Version, 1)
	typed := t.atVersion(version)
	if typed == nil {
		return nil, nil, fmt.Errorf(`the row has version %d, which this release cannot convert: a row in its current form needs "version":%d`, version, t.Version)
	}
	storedKey, stored := fields.StoredKey, fields.StoredRow
	if key != nil {
		if storedKey, err = typed.json.ParseKey(key, fields.Origin()); err != nil {
			return nil, nil, err
		}
	}
	if row != nil && !both {
		if stored, err = typed.json.ParseComplete(row, fields.Origin(), fields.Gaps); err != nil {
			return nil, nil, err
		}
	}
	if err := typed.json.Check(storedKey, stored, s.SizeLimit()); err != nil {
		return nil, nil, err
	}
	if both {
		if err := typed.json.CheckAgreement(row, stored, fields.RowSum); err != nil {
			return nil, nil, err
		}
	}
	stateKey = append([]byte(t.Prefix), storedKey...)
	if t.Version > 1 {
		stored = append(codec.AppendVersion(nil, version), stored...)
	}
	return stateKey, stored, nil
}
