//go:build long && soak

package e2e

import (
	"bytes"
	"math"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate/internal/test/testkit"
)

// popProxy stands between a worker and its server and records the outcome of each BRPOP, so that a lost job can be traced
// to its cause. It relies on each request and reply arriving in one read, as they do on loopback, and on BRPOP not being
// pipelined.
type popProxy struct {
	addr string

	mu         sync.Mutex   // guards the fields below
	received   map[int]bool // the jobs that the server has sent to the worker
	newest     int          // the highest job in received
	unanswered []pop        // in the order in which they ended
}

// pop is one BRPOP. A queue hands out jobs in the order of their numbers, so the pop can only have taken a job between
// after and before.
type pop struct {
	after   int // the newest job that the worker had received when it sent the pop
	before  int // the first new job of a pop that was sent after this pop had ended
	earlier int // the number of unanswered pops that had ended when this pop was sent
}

var brpop = regexp.MustCompile(`(?i)\r\nBRPOP\r\n`)

func startPopProxy(t *testing.T, target string) *popProxy {
	listener, err := net.Listen("tcp", testkit.FreeAddr(t))
	must(t, err)
	p := &popProxy{addr: listener.Addr().String(), received: make(map[int]bool), newest: -1}
	var running sync.WaitGroup
	running.Go(func() {
		for worker, err := listener.Accept(); err == nil; worker, err = listener.Accept() {
			running.Go(func() { p.serve(worker, target) })
		}
	})
	t.Cleanup(func() { // the worker is started later, so it has been killed
		listener.Close()
		running.Wait()
	})
	return p
}

func (p *popProxy) serve(worker net.Conn, target string) {
	defer worker.Close()
	server, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	pending := make(chan pop, 1)
	var requests sync.WaitGroup
	requests.Go(func() {
		defer server.Close()
		readErr := copyObserved(server, worker, func(request []byte) {
			if brpop.Match(request) {
				pending <- p.begin()
			}
		})
		if readErr != nil {
			// The worker has left. A job that the server takes for it from now on is lost by the server's fault.
			select {
			case <-pending:
			default:
			}
		}
	})
	finish := func(reply []byte) {
		select {
		case sent := <-pending:
			p.finish(sent, reply)
		default:
		}
	}
	_ = copyObserved(worker, server, finish)
	finish(nil)
	worker.Close()
	requests.Wait()
}

// copyObserved copies until either connection fails, and passes the bytes to observe first. It returns the error of reading, if any.
func copyObserved(to, from net.Conn, observe func([]byte)) error {
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return err
		}
		observe(buffer[:n])
		if _, err := to.Write(buffer[:n]); err != nil {
			return nil
		}
	}
}

func (p *popProxy) begin() pop {
	p.mu.Lock()
	defer p.mu.Unlock()
	return pop{after: p.newest, before: math.MaxInt, earlier: len(p.unanswered)}
}

// finish records the reply to a pop, which is nil if the server has ended the connection. A null reply, or any error other
// than UNKNOWN, promises that nothing was taken.
func (p *popProxy) finish(sent pop, reply []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if reply == nil || bytes.HasPrefix(reply, []byte("-UNKNOWN ")) {
		p.unanswered = append(p.unanswered, sent)
		return
	}
	name := jobName.Find(reply)
	if name == nil {
		return
	}
	job := jobNumber(string(name))
	if p.received[job] {
		return // the library has requeued it
	}
	p.received[job] = true
	p.newest = max(p.newest, job)
	for i, earlier := range p.unanswered[:sent.earlier] {
		if earlier.before == math.MaxInt {
			p.unanswered[i].before = job
		}
	}
}

// losses are the acknowledged jobs that are neither done nor held, by cause.
type losses struct {
	dropped     []int // the worker received them
	unanswered  []int // each was at the head of the queue during a different pop that got no answer
	unexplained []int
}

// explain finds the causes for lost jobs, which must be in ascending order.
func (p *popProxy) explain(lost []int) (causes losses) {
	p.mu.Lock()
	defer p.mu.Unlock()
	pops := slices.Clone(p.unanswered)
	for _, job := range lost {
		taker := slices.IndexFunc(pops, func(sent pop) bool { return sent.after < job && job < sent.before })
		switch {
		case p.received[job]:
			causes.dropped = append(causes.dropped, job)
		case taker >= 0:
			causes.unanswered = append(causes.unanswered, job)
			pops = slices.Delete(pops, taker, taker+1)
		default:
			causes.unexplained = append(causes.unexplained, job)
		}
	}
	return causes
}

// jobNumber returns the number of a match of jobName.
func jobNumber(name string) int {
	number, _ := strconv.Atoi(strings.TrimPrefix(name, "job-"))
	return number
}
