package core

import "strings"

// UnusableID stands for a header Idempotency-Key that is empty or repeated, where a function must return an id and cannot return an
// error. It is too long for a valid id, so each call with it is refused.
var UnusableID = strings.Repeat("!", CallIDBytesMax+1)

// IDError returns the refusal of an id that is longer than CallIDBytesMax.
func IDError(id string) error {
	if id == UnusableID {
		return Errorf(CodeInvalid, "header Idempotency-Key must be given once, with 1 to %d bytes", CallIDBytesMax)
	}
	return Errorf(CodeInvalid, "a call id of %d bytes is over the limit of %d", len(id), CallIDBytesMax)
}
