package bare_test

import (
	"net"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/bench/internal/bare"
)

// heldLog is a disk whose syncs end when the test receives from it.
type heldLog chan struct{}

func (h heldLog) Append([]byte) error {
	h <- struct{}{}
	return nil
}

// start starts three nodes, of which the first leads. It returns their disks, and a function that begins a call.
func start(t *testing.T) (disks [3]heldLog, leader *bare.Leader, call func(bare.Kind) (answered func() bool)) {
	var nodes sync.WaitGroup
	var followers []net.Conn
	for i := range disks {
		disks[i] = make(heldLog)
	}
	for _, disk := range disks[1:] {
		near, far := net.Pipe()
		followers = append(followers, near)
		nodes.Go(func() { _ = bare.Follow(far, disk) }) // it ends with an error when the leader closes
	}
	leader = bare.Lead(followers, disks[0])
	caller, served := net.Pipe()
	nodes.Go(func() {
		if err := leader.Serve(served); err != nil {
			t.Error(err)
		}
	})
	t.Cleanup(func() {
		_ = caller.Close()
		leader.Close()
		nodes.Wait()
	})
	return disks, leader, callerOf(t, caller)
}

// callerOf returns a function that begins a call on a connection.
func callerOf(t *testing.T, caller net.Conn) func(bare.Kind) (answered func() bool) {
	return func(kind bare.Kind) func() bool {
		done := make(chan struct{}, 1)
		go func() {
			if err := bare.NewMessage(kind, 1000).Call(caller); err != nil {
				t.Error(err)
			}
			done <- struct{}{}
		}()
		return func() bool {
			synctest.Wait()
			return len(done) > 0
		}
	}
}

func TestWrite_NeedsTheLeaderAndOneFollower(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks, _, call := start(t)
		checkSyncs(t, disks, call)
	})
}

// checkSyncs lets the disks sync three writes in different orders.
func checkSyncs(t *testing.T, disks [3]heldLog, call func(bare.Kind) (answered func() bool)) {
	for _, c := range []struct {
		order [3]int
		// needed is after how many of these syncs the write is answered.
		needed int
	}{{[3]int{0, 1, 2}, 2}, {[3]int{2, 0, 1}, 2}, {[3]int{1, 2, 0}, 3}} {
		answered := call(bare.Write)
		for i, node := range c.order {
			<-disks[node]
			if got := answered(); got != (i+1 >= c.needed) {
				t.Errorf("after the syncs of nodes %v, answered is %v", c.order[:i+1], got)
			}
		}
	}
}

func TestRead_NeedsAnAnswerToItsOwnRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks, _, call := start(t)
		written := call(bare.Write)
		<-disks[0]
		<-disks[1]
		if !written() {
			t.Fatal("the write was not answered")
		}
		<-disks[2]
		if read := call(bare.Read); !read() {
			t.Error("a read waits for a disk")
		}

		written = call(bare.Write)
		<-disks[0]
		<-disks[2]
		if !written() {
			t.Fatal("the write was not answered")
		}
		read := call(bare.Read)
		if read() {
			t.Error("a read was answered while its follower was busy")
		}
		<-disks[1]
		if !read() {
			t.Error("the read was not answered")
		}
	})
}

func TestWatch_HearsOfAWriteOnceAMajorityHasIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disks, leader, call := start(t)
		watcher, served := net.Pipe()
		defer watcher.Close()
		go func() { _ = leader.Serve(served) }()
		watch, heard := bare.NewMessage(bare.Watch, 0), make(chan error, 1)
		if err := watch.Call(watcher); err != nil {
			t.Fatal(err)
		}
		go func() { heard <- watch.Await(watcher) }()
		if read := call(bare.Read); !read() || len(heard) > 0 {
			t.Error("a read was not answered, or has reached the watcher")
		}
		written := call(bare.Write)
		<-disks[0]
		if written() || len(heard) > 0 {
			t.Error("one sync was enough")
		}
		<-disks[1]
		<-disks[2]
		if err := <-heard; err != nil {
			t.Error(err)
		}
	})
}
