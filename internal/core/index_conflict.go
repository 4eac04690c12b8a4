package core

import (
	"fmt"
	"strings"
)

// The text of a conflict is all that tells a caller its index, also if the leader runs another release. So the
// two messages in this file never change.

// Conflict returns the error of a write that gives a row the key of another row in a unique index. It does not name
// that row, which the user may have no right to know.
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
	return ErrorFields{Code: CodeConflict, Message: message, Cause: x.Conflict()}.Err()
}

// EndsWithDuplicates reports whether a message ends with the duplicatesError of the index whose Conflict has a text.
func EndsWithDuplicates(message, conflict string) bool {
	names, ok := strings.CutPrefix(conflict, "another row of table ")
	return ok && strings.HasSuffix(message, " of table "+strings.Replace(names, `" has `, `" have `, 1)+": change or delete one")
}
