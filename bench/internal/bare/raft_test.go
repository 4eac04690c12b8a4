package bare_test

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/bench/internal/bare"
)

func TestRaft_WriteNeedsTheLeaderAndOneFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var serving sync.WaitGroup
		defer serving.Wait()
		disks := [3]heldLog{make(heldLog), make(heldLog), make(heldLog)}
		startNode := func(id int, followers ...net.Conn) *bare.Raft {
			node, err := bare.StartRaft(id, followers, disks[id])
			if err != nil {
				t.Fatal(err)
			}
			return node
		}
		var followers []net.Conn
		for id := 1; id < 3; id++ {
			node := startNode(id)
			defer node.Close()
			near, far := net.Pipe()
			followers = append(followers, near)
			serving.Go(func() { _ = node.Follow(far) }) // it ends with an error when the leader closes
		}
		leader := startNode(0, followers...)
		defer leader.Close()
		caller, served := net.Pipe()
		defer caller.Close()
		serving.Go(func() {
			if err := leader.Serve(served); err != nil {
				t.Error(err)
			}
		})
		synctest.Wait()
		checkSyncs(t, disks, callerOf(t, caller))
	})
}
