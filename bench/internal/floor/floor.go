// Package floor replicates writes and does nothing else, to show how much of a target is left for all the rest.
//
// The first node answers SET once the call is on its own disk and on that of another node, and GET once another
// node has answered a message. Calls share these rounds. There is no election, no checksum and no state: GET has
// always the same answer. Connections are served as in Quorate, with its parser and a goroutine for each.
//
// If this package misses a target on a machine, no work on Raft, the state or the operations will meet it there. It is no
// bound for other designs: an event loop, for one, could be faster.
package floor

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/quorate/quorate/bench/internal/host"
	"github.com/quorate/quorate/internal/linger"
	"github.com/quorate/quorate/internal/rawconn"
	"github.com/quorate/quorate/internal/resp"
)

// A round is one message to each follower: the length of the writes (u32, little-endian), and the writes. The
// follower answers with one byte.
const headerBytes = 4

// logBytes is the size of the file that a node writes again and again.
const logBytes = 16 << 20

// dialMax is how long the leader waits for a follower to listen.
const dialMax = 30 * time.Second

// Follow serves the leader that connects to a listener, until it has gone.
func Follow(dir string, listener net.Listener) error {
	log, err := host.NewLog(dir, logBytes)
	if err != nil {
		return err
	}
	defer log.Close()
	conn, err := listener.Accept()
	if err != nil {
		return fmt.Errorf("wait for the leader: %w", err)
	}
	defer conn.Close()
	conn = rawconn.Wrap(conn)
	rounds, message := bufio.NewReaderSize(conn, 64<<10), make([]byte, logBytes)
	for {
		if _, err := io.ReadFull(rounds, message[:headerBytes]); err != nil {
			return nil
		}
		writes := message[:binary.LittleEndian.Uint32(message)]
		if _, err := io.ReadFull(rounds, writes); err != nil {
			return nil
		}
		if err := log.Append(writes); err != nil {
			return err
		}
		if _, err := conn.Write([]byte{1}); err != nil {
			return nil
		}
	}
}

// Leader answers clients.
type Leader struct {
	log       *host.Log
	followers []net.Conn
	// answers receives for each answer of a follower how many rounds it has answered, and -1 when it has gone.
	answers chan int
	gate    *linger.Gate

	// mu guards next, the round that calls join.
	mu   sync.Mutex
	wake sync.Cond
	next *round
}

// round is the calls that share a message.
type round struct {
	message []byte
	calls   int
	done    chan struct{}
}

func newRound(buffer []byte) *round {
	return &round{message: append(buffer[:0], make([]byte, headerBytes)...), done: make(chan struct{})}
}

// Lead connects to the followers.
func Lead(dir string, followers []string) (*Leader, error) {
	log, err := host.NewLog(dir, logBytes)
	if err != nil {
		return nil, err
	}
	l := &Leader{log: log, answers: make(chan int, 1024), gate: linger.New(), next: newRound(nil)}
	l.wake.L = &l.mu
	for _, addr := range followers {
		conn, err := net.Dial("tcp", addr)
		for began := time.Now(); err != nil && time.Since(began) < dialMax; conn, err = net.Dial("tcp", addr) {
			time.Sleep(10 * time.Millisecond)
		}
		if err != nil {
			return nil, fmt.Errorf("connect to a follower: %w", err)
		}
		conn = rawconn.Wrap(conn)
		l.followers = append(l.followers, conn)
		go l.readAnswers(conn)
	}
	return l, nil
}

func (l *Leader) readAnswers(follower net.Conn) {
	buffer := make([]byte, 64)
	for answered := 0; ; {
		n, err := follower.Read(buffer)
		if err != nil {
			l.answers <- -1
			return
		}
		answered += n
		l.answers <- answered
	}
}

// Serve answers the clients of a listener until a follower or the disk fails. It leaves goroutines behind: the
// process is to end then.
func (l *Leader) Serve(clients net.Listener) error {
	go func() {
		for conn, err := clients.Accept(); err == nil; conn, err = clients.Accept() {
			go l.serveClient(rawconn.Wrap(conn))
		}
	}()
	var spare []byte
	for number := 1; ; number++ {
		current, began := l.nextRound(spare), time.Now()
		if err := l.replicate(current.message, number); err != nil {
			return err
		}
		l.mu.Lock()
		l.gate.Expect(current.calls, l.next.calls)
		l.mu.Unlock()
		close(current.done)
		l.gate.Wait(time.Since(began))
		spare = current.message
	}
}

// nextRound waits for calls and closes their round.
func (l *Leader) nextRound(spare []byte) *round {
	l.mu.Lock()
	defer l.mu.Unlock()
	for l.next.calls == 0 {
		l.wake.Wait()
	}
	current := l.next
	l.next = newRound(spare)
	return current
}

// replicate returns once this node and one follower have synced the writes of a round.
func (l *Leader) replicate(message []byte, number int) error {
	binary.LittleEndian.PutUint32(message, uint32(len(message)-headerBytes))
	for _, follower := range l.followers {
		if _, err := follower.Write(message); err != nil {
			return fmt.Errorf("send to a follower: %w", err)
		}
	}
	if err := l.log.Append(message[headerBytes:]); err != nil {
		return err
	}
	for answered := 0; answered < number; {
		if answered = <-l.answers; answered < 0 {
			return errors.New("a follower has gone")
		}
	}
	return nil
}

func (l *Leader) serveClient(conn net.Conn) {
	defer conn.Close()
	reader := resp.NewReader(conn, resp.Limits{Calls: 1024, CallBytes: 1 << 10, BulkBytes: 1 << 10, Arguments: 8})
	var replies, writes []byte
	for {
		calls, err := reader.Read()
		if err != nil {
			return
		}
		replies, writes = replies[:0], writes[:0]
		waiting := 0
		for _, call := range calls {
			switch {
			case len(call) == 3 && bytes.EqualFold(call[0], []byte("SET")):
				replies, writes, waiting = append(replies, "+OK\r\n"...), append(append(writes, call[1]...), call[2]...), waiting+1
			case bytes.EqualFold(call[0], []byte("GET")):
				replies, waiting = append(replies, "$8\r\n12345678\r\n"...), waiting+1
			case bytes.EqualFold(call[0], []byte("PING")):
				replies = append(replies, "+PONG\r\n"...)
			default:
				replies = append(replies, "-ERR there are only SET, GET and PING\r\n"...)
			}
		}
		if waiting > 0 {
			<-l.join(waiting, writes)
		}
		if _, err := conn.Write(replies); err != nil {
			return
		}
	}
}

// join adds calls to the next round. The channel is closed after that.
func (l *Leader) join(calls int, writes []byte) <-chan struct{} {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.next.message, l.next.calls = append(l.next.message, writes...), l.next.calls+calls
	l.wake.Signal()
	l.gate.Arrive(calls)
	return l.next.done
}
