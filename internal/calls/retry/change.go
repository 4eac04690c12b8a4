package retry

import "github.com/quorate/quorate"

// Change attempts a change that is safe to repeat, such as the removal of a member, by the rules for a call with an
// id. It returns when an attempt succeeds or is refused permanently, or when pause returns false. The outcome of the
// error is that of all attempts.
func Change(attempt func() error, pause func() bool) error {
	attempts := new(Policy).Start([]quorate.Call{{ID: "change"}})
	for attempts.Record([]quorate.Reply{{Err: attempt()}}) {
		if !pause() {
			attempts.GiveUp()
			break
		}
	}
	return attempts.Replies()[0].Err
}
