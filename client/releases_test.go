package client_test

import (
	"bytes"
	"context"
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/types/shape"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/respapi"
)

// releases is a cluster in a bubble whose nodes run different releases of a service, each with its Redis server.
type releases struct {
	t       *testing.T
	net     *memnet.Network
	disks   []vfs.FS
	nodes   []*node.Node
	servers []*respapi.Server
	serving sync.WaitGroup
	// older is the host that forwards and serves calls as a node of v0.2.0 does, or nil.
	older atomic.Pointer[string]
	// untold counts the forwarded requests without shapes.
	untold atomic.Int64
}

func hostOf(i int) string { return fmt.Sprintf("n%d", i) }

// startReleases starts a node for each service. The first one leads, and has recorded its shapes.
func startReleases(t *testing.T, services ...*quorate.Service) *releases {
	t.Helper()
	return startOnDisks(t, func(int) vfs.FS { return vfs.NewMem() }, services...)
}

func startOnDisks(t *testing.T, disk func(i int) vfs.FS, services ...*quorate.Service) *releases {
	t.Helper()
	r := &releases{t: t, net: memnet.New(), nodes: make([]*node.Node, len(services)), servers: make([]*respapi.Server, len(services))}
	t.Cleanup(func() {
		for i := range r.disks {
			r.stop(i)
		}
		r.serving.Wait()
	})
	for i, service := range services {
		r.disks = append(r.disks, disk(i))
		r.start(i, service)
		if i == 0 { // a cluster records its shapes with its first write
			r.must(r.nodes[0].Update(t.Context(), func(*quorate.Tx) error { return nil }))
		}
	}
	r.await("all nodes vote", func() bool { return r.nodes[0].Voters() == len(services) })
	return r
}

func (r *releases) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *releases) await(what string, done func() bool) {
	r.t.Helper()
	for began := time.Now(); !done(); time.Sleep(100 * time.Millisecond) {
		if time.Since(began) > time.Minute {
			r.t.Fatalf("timed out: %s", what)
		}
	}
}

func (r *releases) awaitMigrations(i int) {
	r.t.Helper()
	r.await("the migrations finish", func() bool { return len(r.nodes[i].Status(r.t.Context()).Migrations) == 0 })
}

func (r *releases) start(i int, service *quorate.Service) {
	r.t.Helper()
	config := node.Config{Dir: "data", Peer: hostOf(i) + ":7302", Alone: i == 0}
	if i > 0 {
		config.Join = []string{hostOf(0) + ":7302"}
	}
	host := r.net.Host(hostOf(i))
	config.Listen = host.Listen
	config.Dial = func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := host.Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		to, _, _ := net.SplitHostPort(addr)
		return &peerConn{Conn: conn, releases: r, from: hostOf(i), to: to}, nil
	}
	n, err := node.Open(r.t.Context(), service, platform.With(config, platform.Platform{FS: r.disks[i], SegmentBytes: 128 << 10}))
	r.must(err)
	l, err := r.net.Listen(address(i))
	r.must(err)
	server := respapi.New(respapi.Config{Executor: n})
	r.nodes[i], r.servers[i] = n, server
	r.serving.Go(func() { _ = server.Serve(l) })
}

func (r *releases) stop(i int) {
	if r.nodes[i] != nil {
		_ = r.servers[i].Shutdown(context.Background())
		_ = r.nodes[i].Close(context.Background())
		r.nodes[i] = nil
	}
}

func (r *releases) restart(i int, service *quorate.Service) {
	r.t.Helper()
	r.stop(i)
	r.start(i, service)
}

func (r *releases) lead(i int) {
	r.t.Helper()
	r.must(r.nodes[i].MakeLeader(r.t.Context(), hostOf(i)+":7302"))
	synctest.Wait() // until the other nodes know it
}

// client returns a client that reaches one node only.
func (r *releases) client(service *quorate.Service, i int) *client.Client {
	return r.dial(service, i, func(conn net.Conn) net.Conn { return conn })
}

// olderClient returns a client that tells no shapes. It gets the answer of a node of v0.2.0 when it tries.
func (r *releases) olderClient(service *quorate.Service, i int) *client.Client {
	return r.dial(service, i, func(conn net.Conn) net.Conn { return withoutShapes{conn} })
}

func (r *releases) dial(service *quorate.Service, i int, wrap func(net.Conn) net.Conn) *client.Client {
	c, err := client.Open(service, client.Config{Addrs: []string{address(i)}, Dial: func(ctx context.Context, addr string) (net.Conn, error) {
		conn, err := r.net.Host("c").Dial(ctx, addr)
		if err != nil {
			return nil, err
		}
		return wrap(conn), nil
	}})
	r.must(err)
	r.t.Cleanup(func() { mustClose(r.t, c) })
	return c
}

// withoutShapes replaces QUORATE SHAPES by a subcommand that no node has.
type withoutShapes struct{ net.Conn }

func (c withoutShapes) Write(b []byte) (int, error) {
	return c.Conn.Write(bytes.Replace(b, []byte("\r\nSHAPES\r\n"), []byte("\r\nSHAPEZ\r\n"), 1))
}

// The methods between nodes that forward calls, and one that no node has.
const (
	methodExecute       = 11
	methodExecuteShaped = 21
	methodUnknown       = 99
)

// peerConn is a connection between nodes that makes releases.older look like a node of v0.2.0. It relies on each
// read and write having whole frames.
type peerConn struct {
	net.Conn
	releases *releases
	from, to string
}

func (c *peerConn) Write(b []byte) (int, error) {
	older := c.releases.older.Load()
	if older == nil {
		return c.Conn.Write(b)
	}
	_, err := c.Conn.Write(rewriteFrames(b, func(method byte, body []byte) (byte, []byte) {
		if method == methodExecuteShaped && c.from == *older {
			method, body = methodExecute, body[shape.DigestBytes+1:]
		}
		if method == methodExecuteShaped && c.to == *older {
			method = methodUnknown
		}
		if method == methodExecute {
			c.releases.untold.Add(1)
		}
		return method, body
	}))
	return len(b), err
}

func (c *peerConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if bytes.Contains(b[:n], []byte("method 99 ")) {
		copy(b, rewriteFrames(b[:n], func(method byte, body []byte) (byte, []byte) {
			return method, bytes.Replace(body, []byte("method 99 "), []byte("method 21 "), 1)
		}))
	}
	return n, err
}

// rewriteFrames returns a copy of frames with other methods and bodies. It keeps what is no frame, such as a handshake.
func rewriteFrames(frames []byte, change func(method byte, body []byte) (byte, []byte)) (changed []byte) {
	const headBytes = 18 // length, checksum, id, method, form
	for len(frames) >= headBytes {
		end := 8 + int64(binary.LittleEndian.Uint32(frames))
		if end > int64(len(frames)) {
			break
		}
		method, body := change(frames[16], frames[headBytes:end])
		checked := slices.Concat(frames[8:16], []byte{method, frames[17]}, body)
		changed = binary.LittleEndian.AppendUint32(changed, uint32(len(checked)))
		changed = binary.LittleEndian.AppendUint32(changed, crc32.Checksum(checked, crc32.MakeTable(crc32.Castagnoli)))
		changed, frames = append(changed, checked...), frames[end:]
	}
	return append(changed, frames...)
}
