package core

import "fmt"

// Conflict returns the error of a write that gives a row the key of another row in a unique index. It does not name
// that row, which the user may have no right to know. errors.Is compares the message, also that of another release, so it never changes.
func (x *Index) Conflict() error {
	if x == nil {
		panic("quorate: " + zeroIndex)
	}
	return Errorf(CodeConflict, "another row of table %q has the same key in the unique index %q", x.Table, x.Name)
}

// duplicatesError returns the error of a lookup that finds two rows in a unique index. It wraps the Conflict of the index.
func (x *Index) duplicatesError(firstKey, secondKey any) error {
	message := fmt.Sprintf("rows %.64q and %.64q of table %q have the same key in the unique index %q: change or delete one",
		fmt.Sprint(firstKey), fmt.Sprint(secondKey), x.Table, x.Name)
	return Hooks.Coded(CodeConflict, rewordedError{message, x.Conflict()})
}

// rewordedError wraps an error without showing its text.
type rewordedError struct {
	message string
	wrapped error
}

func (e rewordedError) Error() string { return e.message }

func (e rewordedError) Unwrap() error { return e.wrapped }
