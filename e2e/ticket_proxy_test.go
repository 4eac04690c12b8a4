//go:build unix

package e2e

import (
	"io"
	"net"
	"regexp"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// ticketReply matches the reply to a call of TAKE that was applied, in both protocols. The groups are the replies
// to commands that a library has sent with it, such as READWRITE.
var ticketReply = regexp.MustCompile(`(?s)^((?:\+OK\r\n)*)(?::\d+\r\n|HTTP/1\.1 200 .*)((?:\+OK\r\n)*)$`)

// cutReply is a replacement that closes the connection.
const cutReply = ""

// ticketProxy stands between a client and all nodes, and can replace the replies that carry a ticket. It
// relies on each short reply arriving in one read, as it does on loopback.
type ticketProxy struct {
	addrs     []string
	listeners []net.Listener
	// ports changes the ports of the nodes in CLUSTER SLOTS and MOVED to those of the proxy.
	ports *strings.Replacer

	mu           sync.Mutex // guards the fields below
	replacements []string   // for the next tickets
	conns        []net.Conn
	closed       bool
}

func startTicketProxy(t *testing.T, targets []string) *ticketProxy {
	p := new(ticketProxy)
	var ports []string
	for _, target := range targets {
		listener, err := net.Listen("tcp", testkit.FreeAddr(t)) // no other test gets the port after close
		must(t, err)
		addr := listener.Addr().String()
		p.listeners = append(p.listeners, listener)
		p.addrs = append(p.addrs, addr)
		ports = append(ports, strings.TrimPrefix(target, "127.0.0.1")+"\r\n", strings.TrimPrefix(addr, "127.0.0.1")+"\r\n")
	}
	p.ports = strings.NewReplacer(ports...)
	var running sync.WaitGroup
	for i, listener := range p.listeners {
		running.Go(func() {
			for client, err := listener.Accept(); err == nil; client, err = listener.Accept() {
				running.Go(func() { p.serve(client, targets[i]) })
			}
		})
	}
	t.Cleanup(func() {
		p.close()
		running.Wait()
	})
	return p
}

// replace sends each of the replies instead of one of the next tickets.
func (p *ticketProxy) replace(replies ...string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.replacements = replies
}

// pending returns the number of replacements that were not sent yet.
func (p *ticketProxy) pending() int {
	p.mu.Lock()
	defer p.mu.Unlock()
	return len(p.replacements)
}

// close makes all nodes unreachable.
func (p *ticketProxy) close() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.closed = true
	for _, listener := range p.listeners {
		listener.Close()
	}
	for _, conn := range p.conns {
		conn.Close()
	}
}

// admit records a connection for close. It returns false after close.
func (p *ticketProxy) admit(client net.Conn) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.conns = append(p.conns, client)
	return !p.closed
}

func (p *ticketProxy) serve(client net.Conn, target string) {
	defer client.Close()
	if !p.admit(client) {
		return
	}
	node, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	var requests sync.WaitGroup
	requests.Go(func() {
		_, _ = io.Copy(node, client) // it ends with either connection
		node.Close()
	})
	p.copyReplies(client, node)
	client.Close()
	requests.Wait()
}

func (p *ticketProxy) copyReplies(client io.Writer, node io.Reader) {
	buffer := make([]byte, 64<<10)
	for {
		n, err := node.Read(buffer)
		if err != nil {
			return
		}
		reply := p.rewrite(string(buffer[:n]))
		if reply == cutReply {
			return
		}
		if _, err := io.WriteString(client, reply); err != nil {
			return
		}
	}
}

// rewrite returns what the client gets for a reply.
func (p *ticketProxy) rewrite(reply string) string {
	p.mu.Lock()
	defer p.mu.Unlock()
	match := ticketReply.FindStringSubmatch(reply)
	if match == nil || len(p.replacements) == 0 {
		return p.ports.Replace(reply)
	}
	replacement := p.replacements[0]
	p.replacements = p.replacements[1:]
	if replacement == cutReply {
		return cutReply
	}
	return match[1] + replacement + match[2]
}
