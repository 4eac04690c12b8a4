package gotype

import "reflect"

// Hooks has the public types that the packages of internal/types treat specially. They cannot name those types, whose packages
// import them. Each type's package sets its field when it is initialized.
var Hooks struct {
	// Value is values.Value.
	Value reflect.Type
	// AppendExported appends the JSON that an export has for a Go value. Package values sets it.
	AppendExported func(dst []byte, value any) ([]byte, error)
	// AppendLossless appends the JSON of values.Show, but with base64 for a string that is not UTF-8. Package values sets it.
	AppendLossless func(dst []byte, value any) ([]byte, error)
	// Page is any one instance of the generic type quorate.Page.
	Page reflect.Type
}
