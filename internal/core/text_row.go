package core

import "reflect"

// RowText is a JSON object.
type RowText []byte

// TextRow is a pointer to a row of a built-in table whose plain JSON loses something, such as the kind of a Value. It
// has a form of its own in exported rows. Other packages cannot name RowText, so their rows are never one by accident.
type TextRow interface {
	// FormatRow returns the form, or nil if the row has none.
	FormatRow() RowText
	// ParseRow sets the row from its form.
	ParseRow(RowText) error
	// CheckRow returns an error if no release can have stored the row under a stored key.
	CheckRow(key []byte, sizeLimit int) error
}

func (t *Table) hasTextRows() bool {
	return t.rowType != nil && reflect.PointerTo(t.rowType).Implements(reflect.TypeFor[TextRow]())
}
