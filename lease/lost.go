package lease

import (
	"fmt"

	"github.com/quorate/quorate"
)

// A restore or a recovery loses the grants between the newest number in its state and the first revision of the new
// cluster. A session's newest token does not reveal such a loss, because a later grant raises it above the lost numbers. So each
// range of lost numbers is a row of numbers, with its end in the key and the last number before it as the value.

const gapPrefix = "gap before "

// gapKey sorts as its number does.
func gapKey(end uint64) string { return fmt.Sprintf("%s%020d", gapPrefix, end) }

// recordGap runs at each restore and recovery. It keeps only the lost ranges that are newer than some session.
func recordGap(tx *quorate.Tx) error {
	oldest := tx.Revision()
	for id := range sessions.Keys(tx) {
		oldest = uint64(id)
		last, _ := numbers.Get(tx, "")
		numbers.Put(tx, gapKey(tx.Revision()), last)
		break
	}
	for key := range numbers.Keys(tx, quorate.Prefix(gapPrefix), quorate.Before(gapKey(oldest+1))) {
		numbers.Delete(tx, key)
	}
	return nil
}

// hasLost reports whether the caller of a session has a token that the state does not know. An older token of the session is
// not lost: the caller may not have learned of the newest grant yet.
func (s session) hasLost(from quorate.Reader, token uint64) bool {
	if token == 0 || token >= s.Token {
		return token > s.Token
	}
	for _, last := range numbers.Range(from, quorate.Prefix(gapPrefix), quorate.After(gapKey(token))) {
		if token > last {
			return true
		}
	}
	return false
}
