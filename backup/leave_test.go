package backup_test

import (
	"fmt"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/test/testkit"
)

// stopWhileWriting ends the Run of a cluster of one node. Each segment is followed by the next version, up to last.
func (c *cluster) stopWhileWriting(last int) (written int) {
	c.version(1)
	written = 1
	m := c.leader()
	m.store.setAfterPut(func(name string) {
		if strings.HasSuffix(name, ".qlog") && written < last {
			written++
			c.put("version", fmt.Sprintf("%06d", written))
		}
	})
	m.endRun()
	c.stop(m)
	return written
}

func TestStop_ArchivesLateEntries(t *testing.T) {
	inSite(t, func(s *site) {
		s.launchOne(hourly, nil).stopWhileWriting(3)
		s.expectVersion(*newest, 3)
		s.launchOne(hourly, newest).expectRightful()
	})
}

func TestStop_GivesUpIfWritesContinue(t *testing.T) {
	inSite(t, func(s *site) {
		if written := s.launchOne(hourly, nil).stopWhileWriting(20); written == 20 {
			t.Error("the stop has waited for the last of 20 writes")
		}
		s.launchOne(hourly, newest).expectWaiting()
	})
}

// The next leader's Run has already returned, and its Close is slow, as after a transfer to the voter that has gone.
func TestStop_WaitsForTheLastLeader(t *testing.T) {
	testkit.Long(t)
	inSite(t, func(s *site) {
		c := s.newCluster(3, hourly)
		c.start(c.members...)
		c.version(1)
		leader := c.leader()
		followers := without(c.members, leader)
		c.stop(followers[0])
		followers[1].endRun()
		c.version(2)
		leader.node.TransferLeadership(c.context())
		c.await("the transfer", func() bool { return c.leader() == followers[1] })
		var run sync.WaitGroup
		run.Go(leader.endRun)
		time.Sleep(1500 * time.Millisecond)
		c.stop(followers[1])
		run.Wait()
		c.stop(leader)
		s.expectVersion(*newest, 2)
		s.launchOne(hourly, newest).expectRightful()
	})
}

// A follower stops last, and has entries after the recorded stop.
func TestStop_FollowerOutlivesTheRecord(t *testing.T) {
	testkit.Long(t)
	for name, othersContinue := range map[string]bool{"the others have gone": false, "the others continue": true} {
		t.Run(name, func(t *testing.T) {
			inSite(t, func(s *site) {
				c := s.newCluster(3, hourly)
				c.start(c.members...)
				c.version(1)
				archived() // a follower may have been on duty before the first election
				leader := c.leader()
				followers := without(c.members, leader)
				followers[0].endRun()
				leader.endRun()
				c.version(2)
				time.Sleep(time.Second) // for the follower to apply it
				if !othersContinue {
					c.crash(leader, followers[0]) // Close would make the follower lead
				}
				c.stop(followers[1])
				s.expectVersion(*newest, 2)
				if next := s.launchOne(hourly, newest); othersContinue {
					next.expectWaiting()
				} else {
					next.expectRightful()
				}
			})
		})
	}
}
