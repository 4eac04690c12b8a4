package member

import (
	"fmt"
	"math/rand/v2"
	"net"
	"os"

	"github.com/quorate/quorate/bench/internal/floor"
	"github.com/quorate/quorate/bench/internal/loop"
)

// floorMember is a node of package floor. The first one leads.
type floorMember struct{ leader bool }

func openFloor(config Config) (member, error) {
	m, addr := floorMember{leader: config.ID == 0}, config.Peers[config.ID]
	if m.leader {
		addr = config.Client
	}
	listener, err := net.Listen("tcp", addr)
	if err != nil {
		return nil, err
	}
	serve := func() error { return floor.Follow(config.Dir, listener) }
	if m.leader {
		leader, err := floor.Lead(config.Dir, config.Peers[1:])
		if err != nil {
			return nil, err
		}
		serve = func() error { return leader.Serve(listener) }
	}
	go func() {
		if err := serve(); err != nil {
			fmt.Fprintln(os.Stderr, err) // the load gets no more answers
		}
	}()
	return m, nil
}

func (m floorMember) leads() bool { return m.leader }

// writer returns nil, because the floor is called through the Redis protocol.
func (floorMember) writer(*rand.Rand, int) loop.Call { return nil }

func (floorMember) refused(error) bool { return false }

// close leaves it to the end of the process.
func (floorMember) close() {}
