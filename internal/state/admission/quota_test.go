package admission_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/state/admission"
)

// The usage of a user is the last measurement plus what the user has written since that measurement began.
func TestCharge_Quota_FollowsMeasurements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		stored, measurable := int64(600), true
		l := newLeader(admission.Config{Measure: func(*acl.User) func() (int64, bool) {
			bytes, ok := stored, measurable
			return func() (int64, bool) { return bytes, ok }
		}})
		l.users = acl.Load(storedUsers{"ann": "on bytes=1000"})
		call := from("")
		bridge.Raw(&call).Login = "ann"
		write := func(what string, bytes int, admitted bool) {
			t.Helper()
			if err := l.write(call, bytes); admitted && err != nil || !admitted && !isOverloaded(err) {
				t.Errorf("%s: got %v, want admitted = %v", what, err, admitted)
			}
		}
		measure := func(bytes int64, ok bool) {
			stored, measurable = bytes, ok
			time.Sleep(2 * time.Second)
			l.begin(call)
			l.Wait()
		}
		write("over the limit", 401, false)
		write("up to the limit", 400, true)
		write("at the limit", 1, false)
		measure(0, false)
		write("after a failed measurement", 1, false)
		measure(100, true)
		write("after keys have expired", 900, true)
		measure(5000, true)
		write("a deletion over the limit", -10, true)
		l.term++
		stored = 0
		write("in the next term", 1000, true)
	})
}
