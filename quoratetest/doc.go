// Package quoratetest tests services written with quorate: a single command, a service in memory, a
// cluster of real nodes in one process, and a whole service under random faults.
//
//	func TestTake(t *testing.T) {
//		synctest.Test(t, func(t *testing.T) {
//			c := quoratetest.NewCluster(t, Tickets, 3)
//			take := func(on quorate.Executor) int64 {
//				ticket, err := quorate.Do(t.Context(), on, Take{Queue: "visa"})
//				if err != nil {
//					t.Fatal(err)
//				}
//				return ticket
//			}
//			old := c.Leader()
//			take(old)
//			c.Cut(old)
//			if got := take(c.Leader()); got != 2 {
//				t.Errorf("the second ticket is %d", got)
//			}
//		})
//	}
//
// From the smallest scope to the largest:
//
//   - NewTx returns a transaction on an empty state, for tests that call Apply.
//   - NewLocal returns a quorate.DB in memory, with a clock that the test sets. Its Follower
//     shows code that works only on the leader.
//   - NewCluster starts real nodes with an in-memory network and disks. A test can Stop, Start,
//     Kill, Cut, Pause, Upgrade and RollBack them, and add observers with AddObserver.
//   - CheckLinearizable makes random calls under random faults and compares the answers with a
//     model. With UpgradeFrom it does so during a rolling upgrade.
//
// CheckSchema compares the types of a service with those in a committed file, and so finds a change
// that would misread stored rows before it is deployed.
//
// A cluster checks itself: no answer may contradict an earlier answer, and at the end of the test
// all nodes must have the same state, with every write that was acknowledged.
//
// Tests run on real time, or in a bubble of testing/synctest, where waiting takes no real time.
//
// A command runs on the leader, and may run again on the next leader if its writes were not committed.
// It must therefore have no other side effects. This package does not detect such side effects.
//
// Two environment variables set how long CheckLinearizable runs, and its random seed:
//
//	QUORATETEST_FOR=60s QUORATETEST_SEED=0 go test ./...
//
// The network, disks and clocks of real machines are not covered.
package quoratetest
