package core

import (
	"github.com/quorate/quorate/internal/core/rowjson"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// This file has what a person needs beside RowTables and ListRows to find a row.

// browsedTable returns a table of RowTables.
func (s *Service) browsedTable(name string) (*Table, error) {
	t := s.table(name)
	if !s.HasTable(name) || t.indirect != nil { // the rows of an indirect table are parts of others, and have no rights
		return nil, Errorf(CodeNotFound, "there is no table %.64q", name)
	}
	return t, nil
}

// FieldNames returns the names of the fields in the keys and in the rows of ListRows. Either is nil for a type that is not
// shown as a struct.
func FieldNames(s *Service, table string) (key, row []string) {
	t, err := s.browsedTable(table)
	if err != nil || t.keyType == nil {
		return nil, nil
	}
	namesOf := func(fields []jsonwire.Field) (names []string) {
		for _, f := range fields {
			names = append(names, f.JSON)
		}
		return names
	}
	return namesOf(rowjson.KeyFields(t.keyType)), namesOf(rowjson.RowFields(t.rowType))
}

// LeadingKey returns the stored key from which ListRows finds a key, given as text for each of its leading fields.
func LeadingKey(s *Service, table string, texts []string) ([]byte, error) {
	t, err := s.browsedTable(table)
	if err != nil {
		return nil, err
	}
	if t.keyType == nil {
		return nil, Errorf(CodeInvalid, "the type of the keys of table %s is not known: list the table in quorate.Define", table)
	}
	key, err := rowjson.LeadingKey(t.keyType, texts)
	if err != nil {
		return nil, Errorf(CodeInvalid, "not a key of table %s: %v", table, err)
	}
	return key, nil
}
