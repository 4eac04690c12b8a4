package auth_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

func TestRotation_RefusalIsNotTheReplyOfAnID(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		old, err := s.users.Login(s.Context(), "client", "ann", s.newUser("ann", "+@all ~*").password)
		s.must(err)
		ann := s.newUser("ann", "")
		s.acl("SETUSER ann resetpass >" + ann.password)
		_, err = quorate.Do(old.Context(s.Context()), s.node, kv.Inc{Key: "a"}, quorate.Once("id"))
		s.wantCode(err, quorate.CodeUnauthenticated)
		if got, err := quorate.Do(s.Context(), ann.client, kv.Inc{Key: "a"}, quorate.Once("id")); got != 1 || err != nil {
			s.Errorf("the retry with the new password returns %d, %v", got, err)
		}
	})
}

func TestRotation_GoClientContinues(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		var password atomic.Value
		password.Store(s.newUser("ann", "+@all ~*").password)
		c, err := client.Open(service, client.Config{
			Addrs: []string{address}, Dial: s.network.Host("client").Dial, Login: func() (string, string) { return "ann", password.Load().(string) },
		})
		s.must(err)
		defer c.Close()

		var writer, watcher sync.WaitGroup
		writing, stop := context.WithCancel(s.Context())
		writer.Go(func() {
			for want := int64(1); writing.Err() == nil; want++ {
				if got, err := quorate.Do(s.Context(), c, kv.Inc{Key: "a"}); got != want || err != nil {
					s.Errorf("increment %d returns %d, %v", want, got, err)
					return
				}
				time.Sleep(time.Millisecond)
			}
		})
		watcher.Go(func() {
			var last error
			for _, last = range kv.Watch(s.Context(), c, 0) {
			}
			if writing.Err() == nil {
				s.Errorf("a rotation has ended the watch: %v", last)
			}
			s.wantCode(last, quorate.CodeUnauthenticated)
		})
		for range 5 {
			time.Sleep(50 * time.Millisecond)
			next := auth.NewPassword()
			s.acl("SETUSER ann >" + next)
			s.acl("SETUSER ann <" + password.Swap(next).(string))
		}
		time.Sleep(time.Second)
		stop()
		writer.Wait()

		// Without a new password, the removal of the old password is final.
		time.Sleep(time.Second)
		s.acl("SETUSER ann resetpass")
		watcher.Wait()
	})
}
