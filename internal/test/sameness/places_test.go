package sameness_test

import (
	"context"
	"encoding/json"
	"io"
	"net"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/respapi"
)

// place is where a caller sends its calls.
type place struct {
	name  placeName
	store *store
	// db is the Local or the node that receives the calls.
	db quorate.DB
	// A place has either an executor or a wire.
	executor quorate.Executor
	wire     wire
}

type placeName string

const (
	onLocal    placeName = "Local"
	onLeader   placeName = "the leader"
	onFollower placeName = "a follower"
	byClient   placeName = "the Go client"
	byHTTP     placeName = "HTTP"
	byRedis    placeName = "the Redis protocol"
)

// hasDB reports whether the caller is in the process of the node, and so can call Update and View.
func (p *place) hasDB() bool { return p.name == onLocal || p.name == onLeader || p.name == onFollower }

// openPlaces starts a Local, a cluster and its servers in the caller's bubble. The servers run on a follower or on the leader.
func openPlaces(t *testing.T, s *service, serveOnFollower bool) []*place {
	local := quoratetest.NewLocal(quiet{t}, s.Service)
	cluster := quoratetest.NewCluster(quiet{t}, s.Service, 3)
	leader, follower := cluster.Leader(), cluster.Follower()
	localStore := &store{t: t, tables: s.tables, db: local, advance: local.Advance}
	clusterStore := &store{t: t, tables: s.tables, db: leader, advance: time.Sleep}

	serving := leader
	if serveOnFollower {
		serving = follower
	}
	host := memnet.New().Host("127.0.0.1")
	testkit.Serve(t, httpapi.New(httpapi.Config{Executor: serving.Node()}), must(host.Listen(httpAddr)))
	testkit.Serve(t, respapi.New(respapi.Config{Executor: serving.Node()}), must(host.Listen(redisAddr)))
	goClient := must(client.Open(s.Service, client.Config{Addrs: []string{redisAddr}, Dial: host.Dial}))
	t.Cleanup(func() { _ = goClient.Close() })

	return []*place{
		{name: onLocal, store: localStore, db: local, executor: local},
		{name: onLeader, store: clusterStore, db: leader, executor: leader},
		{name: onFollower, store: clusterStore, db: follower, executor: follower},
		{name: byClient, store: clusterStore, db: serving, executor: goClient},
		{name: byHTTP, store: clusterStore, db: serving, wire: dialHTTP(t, host)},
		{name: byRedis, store: clusterStore, db: serving, wire: dialRedis(t, host)},
	}
}

// The addresses of the servers, on a network in memory.
const httpAddr, redisAddr = "127.0.0.1:7300", "127.0.0.1:7301"

// quiet discards the logs of the nodes, which have the stack of each intended panic.
type quiet struct{ testing.TB }

func (quiet) Output() io.Writer   { return io.Discard }
func (quiet) Logf(string, ...any) {}

// request is a call for a wire.
type request struct {
	name  string
	json  string   // the arguments over HTTP and in TXN
	words []string // the arguments in the Redis protocol
}

// wire is a connection to a server. The result of its reply is JSON.
type wire interface{ send(request) reply }

type httpWire struct {
	t      *testing.T
	client *http.Client
}

func dialHTTP(t *testing.T, host *memnet.Host) httpWire {
	transport := &http.Transport{DialContext: func(ctx context.Context, _, addr string) (net.Conn, error) { return host.Dial(ctx, addr) }}
	t.Cleanup(transport.CloseIdleConnections)
	return httpWire{t, &http.Client{Transport: transport}}
}

func (w httpWire) send(r request) reply {
	response, err := w.client.Post("http://"+httpAddr+"/v1/"+r.name, "application/json", strings.NewReader(r.json))
	if err != nil {
		w.t.Fatalf("post %s: %v", r.name, err)
	}
	defer response.Body.Close()
	var body jsonReply
	text, err := io.ReadAll(response.Body)
	if err != nil || json.Unmarshal(text, &body) != nil || (response.StatusCode == http.StatusOK) != (body.Code == "") {
		return reply{result: response.Status + ": " + string(text)}
	}
	return body.reply()
}

// jsonReply is the body of an HTTP response, or an element of the results of TXN.
type jsonReply struct {
	Value                json.RawMessage
	Code, Error, Outcome string
}

func (r jsonReply) reply() reply {
	if r.Code == "" {
		return reply{result: string(r.Value)}
	}
	f := failure{code: r.Code, message: plainMessage(r.Error), unknown: r.Outcome == "unknown"}
	if string(r.Value) != "null" {
		f.value = string(r.Value)
	}
	return reply{failure: f}
}

type redisWire struct {
	t       *testing.T
	conn    net.Conn
	replies *resp.ReplyReader
}

func dialRedis(t *testing.T, host *memnet.Host) redisWire {
	conn := must(host.Dial(t.Context(), redisAddr))
	t.Cleanup(func() { _ = conn.Close() })
	w := redisWire{t, conn, resp.NewReplyReader(conn, resp.DefaultReplyLimits())}
	w.exchange(request{name: "HELLO", words: []string{"3"}})
	return w
}

func (w redisWire) send(r request) reply { return redisReply(w.exchange(r)) }

// exchange sends a pipeline, and returns its last reply.
func (w redisWire) exchange(requests ...request) (last resp.Value) {
	var pipeline []byte
	for _, r := range requests {
		pipeline = resp.AppendBulk(resp.AppendArray(pipeline, 1+len(r.words)), r.name)
		for _, word := range r.words {
			pipeline = resp.AppendBulk(pipeline, word)
		}
	}
	_, err := w.conn.Write(pipeline)
	for i := 0; i < len(requests) && err == nil; i++ {
		last, err = w.replies.Read()
	}
	if err != nil {
		w.t.Fatalf("send %v: %v", requests, err)
	}
	return last
}

func redisReply(v resp.Value) reply {
	if !v.IsError() {
		return reply{result: respText(v)}
	}
	prefix, message, _ := strings.Cut(v.Text(), " ")
	return reply{failure: failure{code: prefix, message: plainMessage(message)}}
}
