package bare

import (
	"bufio"
	"encoding/binary"
	"errors"
	"io"
	"net"
	"strconv"
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// transport is a raft.Transport that sends only appends. Node 0 alone stands for election, so it grants itself the votes and
// answers its own heartbeats.
type transport struct {
	self     raft.ServerAddress
	incoming chan raft.RPC
	links    map[raft.ServerID]*link
	readers  sync.WaitGroup
}

func newTransport(self raft.ServerAddress, followers []net.Conn) *transport {
	t := &transport{self: self, incoming: make(chan raft.RPC), links: make(map[raft.ServerID]*link)}
	for i, follower := range followers {
		l := &link{conn: follower, sent: make(chan *exchange, unansweredMax), answered: make(chan raft.AppendFuture, unansweredMax)}
		t.links[raft.ServerID(strconv.Itoa(i+1))] = l
		t.readers.Go(l.readAnswers)
	}
	return t
}

func (t *transport) close() {
	for _, l := range t.links {
		_ = l.conn.Close() // nothing depends on what is in transit
	}
	t.readers.Wait()
}

func (t *transport) Consumer() <-chan raft.RPC                                { return t.incoming }
func (t *transport) LocalAddr() raft.ServerAddress                            { return t.self }
func (*transport) EncodePeer(_ raft.ServerID, addr raft.ServerAddress) []byte { return []byte(addr) }
func (*transport) DecodePeer(addr []byte) raft.ServerAddress                  { return raft.ServerAddress(addr) }
func (*transport) SetHeartbeatHandler(func(raft.RPC))                         {}

func (t *transport) AppendEntriesPipeline(id raft.ServerID, _ raft.ServerAddress) (raft.AppendPipeline, error) {
	return t.links[id], nil
}

// AppendEntries gets the heartbeats, and the first append of a follower. Raft opens the pipeline after that.
func (t *transport) AppendEntries(id raft.ServerID, _ raft.ServerAddress, request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	if request.PrevLogEntry == 0 {
		*response = raft.AppendEntriesResponse{Term: request.Term, Success: true}
		return nil
	}
	if _, err := t.links[id].AppendEntries(request, response); err != nil {
		return err
	}
	<-t.links[id].answered
	return nil
}

func (*transport) RequestVote(_ raft.ServerID, _ raft.ServerAddress, request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	*response = raft.RequestVoteResponse{Term: request.Term, Granted: true}
	return nil
}

func (*transport) InstallSnapshot(raft.ServerID, raft.ServerAddress, *raft.InstallSnapshotRequest, *raft.InstallSnapshotResponse, io.Reader) error {
	return errors.ErrUnsupported
}

func (*transport) TimeoutNow(raft.ServerID, raft.ServerAddress, *raft.TimeoutNowRequest, *raft.TimeoutNowResponse) error {
	return errors.ErrUnsupported
}

// unansweredMax is how many appends the slower follower may be behind before its sender waits.
const unansweredMax = 1024

// link is the raft.AppendPipeline to a follower. Raft's sender writes to the connection, and its reader answers raft.
type link struct {
	conn     net.Conn
	sent     chan *exchange
	answered chan raft.AppendFuture
}

func (l *link) Consumer() <-chan raft.AppendFuture { return l.answered }
func (*link) Close() error                         { return nil }

func (l *link) AppendEntries(request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) (raft.AppendFuture, error) {
	e := &exchange{time.Now(), request, response}
	l.sent <- e
	return e, writeAppend(l.conn, request)
}

// readAnswers ends with the connection.
func (l *link) readAnswers() {
	answers := bufio.NewReader(l.conn)
	for got := new(answer); binary.Read(answers, binary.LittleEndian, got) == nil; {
		e := <-l.sent
		*e.response = raft.AppendEntriesResponse{Term: got.Term, LastLog: got.LastLog, Success: got.Success}
		l.answered <- e
	}
}

// exchange is a raft.AppendFuture. Raft looks at it only once it is answered.
type exchange struct {
	start    time.Time
	request  *raft.AppendEntriesRequest
	response *raft.AppendEntriesResponse
}

func (*exchange) Error() error                            { return nil }
func (e *exchange) Start() time.Time                      { return e.start }
func (e *exchange) Request() *raft.AppendEntriesRequest   { return e.request }
func (e *exchange) Response() *raft.AppendEntriesResponse { return e.response }

// An append is an appendHead, and an entryHead with its data for each entry.
type (
	appendHead struct{ Term, PrevIndex, PrevTerm, Commit, Entries uint64 }
	entryHead  struct{ Term, Type, Bytes uint64 }
	answer     struct {
		Term, LastLog uint64
		Success       bool
	}
)

func writeAppend(to io.Writer, r *raft.AppendEntriesRequest) error {
	// binary.Append fails only for types without a fixed size.
	frame, _ := binary.Append(nil, binary.LittleEndian, appendHead{r.Term, r.PrevLogEntry, r.PrevLogTerm, r.LeaderCommitIndex, uint64(len(r.Entries))})
	for _, entry := range r.Entries {
		frame, _ = binary.Append(frame, binary.LittleEndian, entryHead{entry.Term, uint64(entry.Type), uint64(len(entry.Data))})
		frame = append(frame, entry.Data...)
	}
	_, err := to.Write(frame)
	return err
}

func readAppend(from io.Reader) (*raft.AppendEntriesRequest, error) {
	var head appendHead
	if err := binary.Read(from, binary.LittleEndian, &head); err != nil {
		return nil, err
	}
	r := &raft.AppendEntriesRequest{
		RPCHeader: raft.RPCHeader{ProtocolVersion: raft.ProtocolVersionMax, ID: []byte("0"), Addr: []byte("0")},
		Term:      head.Term, PrevLogEntry: head.PrevIndex, PrevLogTerm: head.PrevTerm, LeaderCommitIndex: head.Commit,
	}
	for i := range head.Entries {
		var entry entryHead
		if err := binary.Read(from, binary.LittleEndian, &entry); err != nil {
			return nil, err
		}
		data := make([]byte, entry.Bytes)
		if _, err := io.ReadFull(from, data); err != nil {
			return nil, err
		}
		r.Entries = append(r.Entries, &raft.Log{Index: head.PrevIndex + 1 + i, Term: entry.Term, Type: raft.LogType(entry.Type), Data: data})
	}
	return r, nil
}

func writeAnswer(to io.Writer, r *raft.AppendEntriesResponse) error {
	return binary.Write(to, binary.LittleEndian, answer{r.Term, r.LastLog, r.Success})
}
