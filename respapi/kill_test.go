//go:build long || race

package respapi_test

import (
	"testing"
	"testing/synctest"
	"time"
)

// The victim is in the middle of a call, so its connection ends a while after it was closed.
func TestClientKill_AnswersWhenTheClientIsGone(t *testing.T) {
	onLocal(t, func(r *rig, admin *talker) {
		victim := r.tracking("c", "")
		id := victim.do("CLIENT ID")[1:]
		victim.do("SUBSCRIBE news")
		cache := r.tracking("c", "REDIRECT "+id)
		cache.do("GET a")
		r.readDelay.Store(int64(time.Second))
		victim.send("GET b")
		synctest.Wait()

		admin.mustAnswer("CLIENT KILL ID "+id, ":1")
		admin.mustAnswer("CLIENT KILL ID "+id, ":0")
		admin.mustAnswer("CLIENT LIST ID "+id, "$0")
		admin.mustAnswer("PUBSUB NUMSUB news", "*2 $4 news :0")
		admin.mustAnswer("CLIENT TRACKING ON REDIRECT "+id, "-ERR The client ID you want redirect to does not exist")
		admin.do("SET a 1")
		cache.mustRead(">2 $21 tracking-redir-broken :" + id)
	})
}

func TestClientKill_ClientsThatKillEachOtherEndAtOnce(t *testing.T) {
	onLocal(t, func(r *rig, admin *talker) {
		a, b := r.dial("c"), r.dial("c")
		idA, idB := a.do("CLIENT ID")[1:], b.do("CLIENT ID")[1:]
		r.readDelay.Store(int64(time.Second))
		a.send("GET k", "CLIENT KILL ID "+idB)
		b.send("GET k", "CLIENT KILL ID "+idA)
		time.Sleep(2 * time.Second)
		admin.mustAnswer("CLIENT LIST ID "+idA+" "+idB, "$0")
	})
}
