package cli_test

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"sync"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/cli/kvcli"
	"github.com/quorate/quorate/cli/s3cli"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
	"github.com/quorate/quorate/values"
)

// result is what one run of the program came to.
type result struct {
	exit     int
	out, log string
}

func run(t *testing.T, in string, args ...string) result {
	t.Helper()
	return runUntil(t.Context(), t, in, args...)
}

func runUntil(ctx context.Context, t *testing.T, in string, args ...string) result {
	return runService(ctx, t, kv.Service, in, args...)
}

func runService(ctx context.Context, t *testing.T, service *quorate.Service, in string, args ...string) result {
	var out, log bytes.Buffer
	exit := cli.Run(ctx, service, args, strings.NewReader(in), &out, &log, append(networkOptions(t), optionsOf(service)...)...)
	return result{exit, out.String(), log.String()}
}

// optionsOf returns the options with which a program has all commands and locations that its service can have.
func optionsOf(service *quorate.Service) []cli.Option {
	if _, err := service.Call(kv.Get{Key: "k"}); err != nil {
		return []cli.Option{s3cli.Option()}
	}
	return []cli.Option{s3cli.Option(), kvcli.Option()}
}

// runWithoutRetries runs a command that must fail before its timeout. One that retries is
// interrupted instead, and says so.
func runWithoutRetries(t *testing.T, args ...string) result {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), testkit.Timeout)
	defer cancel()
	return runUntil(ctx, t, "", append(args, "--timeout", "1h")...)
}

// mustServe serves the Redis protocol of a node for an executor, and returns its address.
func mustServe(t *testing.T, executor quorate.Executor, change ...func(*respapi.Config)) (addr string) {
	t.Helper()
	l := listen(t)
	serveAt(t, l, executor, change...)
	return l.Addr().String()
}

func serveAt(t *testing.T, l net.Listener, executor quorate.Executor, change ...func(*respapi.Config)) {
	t.Helper()
	config := respapi.Config{Executor: executor}
	for _, f := range change {
		f(&config)
	}
	api := respapi.New(config)
	served := make(chan error, 1)
	go func() { served <- api.Serve(l) }()
	t.Cleanup(func() {
		// Its clients are gone, or wait for what will not come.
		ctx, cancel := context.WithCancel(context.Background())
		cancel()
		_ = api.Shutdown(ctx)
		if err := <-served; err != nil {
			t.Errorf("serve: %v", err)
		}
	})
}

func mustListen(t *testing.T, addr string) net.Listener {
	t.Helper()
	l, err := net.Listen("tcp", addr)
	if err != nil {
		t.Fatal(err)
	}
	return l
}

// done is the reply of an executor that has nothing else to say.
var done = quorate.Reply{Value: values.Int(1), Revision: 17}

// fake is an executor that gives every call the same reply.
type fake struct {
	service *quorate.Service // nil is kv.Service
	reply   quorate.Reply

	// mu guards calls.
	mu    sync.Mutex
	calls []quorate.Call
}

// Service implements quorate.Executor.
func (f *fake) Service() *quorate.Service { return cmp.Or(f.service, kv.Service) }

// Execute implements quorate.Executor.
func (f *fake) Execute(_ context.Context, calls []quorate.Call) []quorate.Reply {
	f.mu.Lock()
	defer f.mu.Unlock()
	replies := make([]quorate.Reply, len(calls))
	for i, call := range calls {
		f.calls = append(f.calls, call)
		replies[i] = f.reply
	}
	return replies
}

// seen is the calls so far.
func (f *fake) seen() []quorate.Call {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.calls
}

// last is the newest call.
func (f *fake) last(t *testing.T) quorate.Call {
	t.Helper()
	seen := f.seen()
	if len(seen) == 0 {
		t.Fatal("no call came")
	}
	return seen[len(seen)-1]
}

// answering is an executor of the service kv that is a function.
type answering func(ctx context.Context, calls []quorate.Call) []quorate.Reply

// Service implements quorate.Executor.
func (answering) Service() *quorate.Service { return kv.Service }

// Execute implements quorate.Executor.
func (a answering) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	return a(ctx, calls)
}

// refusing is the reply to a call that was refused before the log.
func refusing(code quorate.Code, unknown bool, message string) quorate.Reply {
	return quorate.Reply{Err: &quorate.Error{Code: code, OutcomeUnknown: unknown, Message: message}}
}

// deed is what a wire does with a frame of calls after it has run them.
type deed int

const (
	serve  deed = iota
	hang        // never answer
	hangUp      // close the connection
	cut         // close the connection within the answer
	babble      // answer what is not of the protocol
	misuse      // answer a value of another kind
)

// wire speaks the frames of a node before an executor, and misbehaves where it
// is told to.
type wire struct {
	addr     string
	executor quorate.Executor
	// deed says what to do with frame n, the first being 0. It may be nil.
	deed func(n int) deed
	// greeting, if not empty, is all that it ever answers.
	greeting string

	ended chan struct{}
	// mu guards frames.
	mu     sync.Mutex
	frames int
}

// mustStart makes a wire that listens.
func mustStart(t *testing.T, w *wire) *wire {
	t.Helper()
	l := listen(t)
	w.addr, w.ended = l.Addr().String(), make(chan struct{})
	var running sync.WaitGroup
	running.Go(func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			running.Go(func() {
				defer conn.Close()
				defer context.AfterFunc(t.Context(), func() { conn.Close() })()
				w.handle(conn)
			})
		}
	})
	t.Cleanup(func() {
		close(w.ended)
		l.Close()
		running.Wait()
	})
	return w
}

func (w *wire) handle(conn net.Conn) {
	reader := resp.NewReader(conn, resp.Limits{Calls: 1, CallBytes: 4 << 20, BulkBytes: 2 << 20, Arguments: 8})
	for {
		calls, err := reader.Read()
		if err != nil {
			return
		}
		if w.greeting != "" {
			conn.Write([]byte(w.greeting))
			return
		}
		if !w.answer(conn, calls[0]) {
			return
		}
	}
}

// answer answers QUORATE CLUSTER, SHAPES, HEALTH and EXECUTE. False ends the connection.
func (w *wire) answer(conn net.Conn, frame resp.Call) bool {
	if string(frame[1]) == "SHAPES" {
		_, err := conn.Write(resp.AppendSimple(nil, "OK"))
		return err == nil
	}
	if string(frame[1]) == "CLUSTER" {
		_, err := conn.Write(resp.AppendBulk(resp.AppendArray(nil, 1), ""))
		return err == nil
	}
	if string(frame[1]) == "HEALTH" {
		_, err := conn.Write(resp.AppendError(nil, "ERR", "unknown subcommand"))
		return err == nil
	}
	calls, _, err := entry.ReadCalls(frame[3])
	if err != nil {
		return false
	}
	replies := w.executor.Execute(context.Background(), calls)
	do := w.next()
	answer := resp.AppendBulk(nil, entry.AppendReplies(nil, replies))
	switch do {
	case hang:
		<-w.ended
		return false
	case hangUp:
		return false
	case cut:
		conn.Write(answer[:len(answer)-3])
		return false
	case babble:
		answer = []byte("<html>\r\n")
	case misuse:
		answer = resp.AppendInt(nil, 7)
	}
	_, err = conn.Write(answer)
	return err == nil
}

// next is what to do with the next frame.
func (w *wire) next() deed {
	w.mu.Lock()
	defer w.mu.Unlock()
	n := w.frames
	w.frames++
	if w.deed == nil {
		return serve
	}
	return w.deed(n)
}

// asked is how many frames came.
func (w *wire) asked() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.frames
}

// always does the same with every frame.
func always(do deed) func(int) deed { return func(int) deed { return do } }

// counter is an executor with one counter that remembers the ids of its calls.
type counter struct {
	// plan is the reply to call i after it was run; without an error it is the
	// counter.
	plan func(i int) quorate.Reply

	// mu guards what follows.
	mu      sync.Mutex
	calls   int
	effects int64
	answers map[quorate.CallID]int64
}

// Service implements quorate.Executor.
func (*counter) Service() *quorate.Service { return kv.Service }

// Execute implements quorate.Executor.
func (c *counter) Execute(_ context.Context, calls []quorate.Call) []quorate.Reply {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.answers == nil {
		c.answers = make(map[quorate.CallID]int64)
	}
	replies := make([]quorate.Reply, len(calls))
	for i, call := range calls {
		n, known := c.answers[call.ID]
		if !known || call.ID == "" {
			c.effects++
			n = c.effects
			c.answers[call.ID] = n
		}
		replies[i] = quorate.Reply{Value: values.Int(n), Revision: 17}
		if c.plan != nil {
			if instead := c.plan(c.calls); instead.Err != nil {
				replies[i] = instead
			}
		}
		c.calls++
	}
	return replies
}

func (c *counter) counts() (calls int, effects int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.calls, c.effects
}

func (c *counter) ids() (ids []quorate.CallID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for id := range c.answers {
		ids = append(ids, id)
	}
	return ids
}

// sameCall compares a call that arrived with the command, query or transaction that it should be.
func sameCall(t *testing.T, service *quorate.Service, sent quorate.Call, want any) bool {
	t.Helper()
	txn, ok := want.(callargs.Txn)
	wanted, err := callargs.TxnCall(txn)
	if !ok {
		wanted, err = service.Call(want)
	}
	if err != nil {
		t.Fatal(err)
	}
	return sent.Name == wanted.Name && reflect.DeepEqual(argsOf(service, sent), argsOf(service, wanted))
}

// argsOf returns the arguments of a call with their defaults: as its command or query, or as the
// bytes of a transaction.
func argsOf(service *quorate.Service, call quorate.Call) any {
	if op, ok := bridge.Lookup(service, &call); ok {
		bridge.Bind(op, &call)
	}
	return cmp.Or[any](call.Args(), bridge.Raw(&call).Args)
}

func mustWrite(t *testing.T, name, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// mustCertify returns the configuration of a server at 127.0.0.1, and a file with its certificate.
func mustCertify(t *testing.T) (config *tls.Config, file string) {
	t.Helper()
	config, _ = testkit.Certificate(t)
	block := &pem.Block{Type: "CERTIFICATE", Bytes: config.Certificates[0].Certificate[0]}
	return config, mustWrite(t, "ca.pem", string(pem.EncodeToMemory(block)))
}
