package member

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"os"
	"path/filepath"
	"time"

	"github.com/quorate/quorate/bench/internal/bare"
	"github.com/quorate/quorate/bench/internal/loop"
	"github.com/quorate/quorate/internal/sys/rawconn"
)

// Bare and BareRaft are the systems of package bare. The leader serves callers at its address in Config.Peers.
const (
	Bare     = "bare"
	BareRaft = "bare raft"
)

// bareMember is a node of package bare. Its goroutines, connections and file end with the process.
type bareMember struct{ isLeader bool }

func openBare(c Config) (member, error) {
	log, err := bare.Create(filepath.Join(c.Dir, "log"))
	if err != nil {
		return nil, err
	}
	var followers []net.Conn
	if c.ID == 0 {
		if followers, err = dialFollowers(c.Peers[1:]); err != nil {
			return nil, err
		}
	}
	serve, err := startBare(c, followers, log)
	if err != nil {
		return nil, err
	}
	listener, err := net.Listen("tcp", c.Peers[c.ID])
	if err != nil {
		return nil, err
	}
	go serveAll(listener, serve)
	return bareMember{isLeader: c.ID == 0}, nil
}

// startBare starts a node, and returns what serves each connection to it.
func startBare(c Config, followers []net.Conn, log bare.Log) (func(io.ReadWriter) error, error) {
	if c.System == BareRaft {
		node, err := bare.StartRaft(c.ID, followers, log)
		if c.ID == 0 {
			return node.Serve, err
		}
		return node.Follow, err
	}
	if c.ID == 0 {
		return bare.Lead(followers, log).Serve, nil
	}
	return func(leader io.ReadWriter) error { return bare.Follow(leader, log) }, nil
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
func serveAll(listener net.Listener, serve func(io.ReadWriter) error) {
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
