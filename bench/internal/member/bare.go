package member

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/bench/internal/bare"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/internal/sys/rawconn"
)

// Bare is the system of package bare. Its leader serves callers at its address in Config.Peers.
const Bare = "bare"

// bareMember is a node of package bare. Its goroutines, connections and file end with the process.
type bareMember struct{ isLeader bool }

func openBare(c Config) (member, error) {
	log, err := bare.Create(filepath.Join(c.Dir, "log"))
	if err != nil {
		return nil, err
	}
	serve := func(conn net.Conn) error { return bare.Follow(conn, log) }
	if c.ID == 0 {
		followers, err := dialFollowers(c.Peers[1:])
		if err != nil {
			return nil, err
		}
		leader := bare.Lead(followers, log)
		serve = func(conn net.Conn) error { return leader.Serve(conn) }
	}
	listener, err := net.Listen("tcp", c.Peers[c.ID])
	if err != nil {
		return nil, err
	}
	go serveAll(listener, serve)
	return bareMember{isLeader: c.ID == 0}, nil
}

// dialFollowers connects to nodes that may still be starting.
func dialFollowers(addrs []string) (followers []net.Conn, err error) {
	for began := time.Now(); len(followers) < len(addrs); {
		conn, err := net.Dial("tcp", addrs[len(followers)])
		switch {
		case err == nil:
			followers = append(followers, rawconn.Wrap(conn))
		case time.Since(began) > startMax:
			return nil, err
		default:
			time.Sleep(10 * time.Millisecond)
		}
	}
	return followers, nil
}

// serveAll serves each connection on a goroutine. The first error ends the process.
func serveAll(listener net.Listener, serve func(net.Conn) error) {
	exitOn := func(err error) {
		if err != nil {
			fmt.Fprintln(os.Stderr, err)
			os.Exit(1)
		}
	}
	for {
		conn, err := listener.Accept()
		exitOn(err)
		go func() { exitOn(errors.Join(serve(rawconn.Wrap(conn)), conn.Close())) }()
	}
}

func (m bareMember) leads() bool      { return m.isLeader }
func (bareMember) refused(error) bool { return false }
func (bareMember) close()             {}

func (bareMember) writer(*rand.Rand, int) loop.Call {
	return func(context.Context) error { return errors.New("a bare node has no callers of its own") }
}
