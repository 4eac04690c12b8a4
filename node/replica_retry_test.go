package node_test

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/client"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/respapi"
)

// book is the command BOOK of the first release. It returns the number of all bookings.
type book struct {
	Seat  string
	Guest *string
}

type ticket struct{ Number int64 }

func (book) Apply(tx *quorate.Tx) (ticket, error) { return ticket{shelf.Add(tx, "sold seats", 1)}, nil }

// strictBook refuses every call, and has another name for the field of its result.
type strictBook book

type renamedTicket struct{ Serial int64 }

var errTooLate = quorate.Errorf("too_late", "the show has begun")

func (b strictBook) Validate() error { return fmt.Errorf("seat %s: %w", b.Seat, errTooLate) }

func (strictBook) Apply(*quorate.Tx) (renamedTicket, error) { panic("Validate has refused it") }

// shortBook lacks an argument, and numberedBook cannot read one.
type (
	shortBook    struct{ Seat string }
	numberedBook struct {
		Seat  int64
		Guest *string
	}
)

func (shortBook) Apply(tx *quorate.Tx) (ticket, error)    { return book{}.Apply(tx) }
func (numberedBook) Apply(tx *quorate.Tx) (ticket, error) { return book{}.Apply(tx) }

func boxOffice(operations ...quorate.Part) *quorate.Service {
	return quorate.Define("shop", append(operations, shelf, quorate.Read[sold]("SOLD", ""))...)
}

var (
	firstOffice  = boxOffice(quorate.Write[book]("BOOK", ""))
	strictOffice = boxOffice(quorate.Write[strictBook]("BOOK", ""))
	closedOffice = boxOffice()
	// laterOffices all refuse what firstOffice has applied.
	laterOffices = []*quorate.Service{
		strictOffice, closedOffice, boxOffice(quorate.Write[shortBook]("BOOK", "")), boxOffice(quorate.Write[numberedBook]("BOOK", "")),
	}
)

// front is a node with its servers.
type front struct {
	c    *cluster
	i    int
	http http.Handler
}

// serve starts the servers of a node. The caller calls stop before the node closes.
func (c *cluster) serve(i int) (f front, stop func()) {
	l, err := c.net.Listen(addrOf(i, 7301))
	if err != nil {
		c.t.Fatal(err)
	}
	server, served := respapi.New(respapi.Config{Executor: c.nodes[i]}), make(chan error)
	go func() { served <- server.Serve(l) }()
	return front{c, i, httpapi.New(httpapi.Config{Executor: c.nodes[i]}).Handler()}, func() {
		if err := errors.Join(server.Shutdown(c.t.Context()), <-served); err != nil {
			c.t.Error(err)
		}
	}
}

// dial returns a client, which the caller closes.
func (f front) dial(service *quorate.Service) *client.Client {
	made, err := client.Open(service, client.Config{Addrs: []string{addrOf(f.i, 7301)}, Dial: f.c.net.Host("c").Dial})
	if err != nil {
		f.c.t.Fatal(err)
	}
	return made
}

// redis sends inline commands, and returns the reply to the last one in RESP2.
func (f front) redis(lines ...string) string {
	conn, err := f.c.net.Host("c").Dial(f.c.t.Context(), addrOf(f.i, 7301))
	if err != nil {
		f.c.t.Fatal(err)
	}
	defer conn.Close()
	var reply resp.Value
	replies := resp.NewReplyReader(conn, resp.ReplyLimits{Bytes: 1 << 16, BulkBytes: 1 << 16, Values: 100})
	for _, line := range lines {
		if _, err = fmt.Fprintf(conn, "%s\r\n", line); err == nil {
			reply, err = replies.Read()
		}
		if err != nil {
			f.c.t.Fatal(err)
		}
	}
	text := string(resp.Append(nil, resp.RESP2, reply))
	switch {
	case strings.Contains(text, "-UNKNOWN"):
		return answerUnknown
	case strings.HasPrefix(text, "-"), strings.Contains(text, "\n-"):
		return answerNotApplied
	}
	return text
}

// post sends a request with an id, and returns the body of a successful response.
func (f front) post(id quorate.CallID, path, body string) string {
	request, response := httptest.NewRequest(http.MethodPost, path, strings.NewReader(body)), httptest.NewRecorder()
	request.Header.Set("Idempotency-Key", string(id))
	f.http.ServeHTTP(response, request)
	switch {
	case response.Code == http.StatusOK:
		return response.Body.String()
	case strings.Contains(response.Body.String(), `"outcome":"unknown"`):
		return answerUnknown
	}
	return answerNotApplied
}

// The answers to calls that fail.
const (
	answerUnknown    = "unknown"
	answerNotApplied = "not_applied"
)

func answerOf(result any, err error) string {
	switch {
	case err == nil:
		return fmt.Sprint(result)
	case quorate.OutcomeUnknown(err):
		return answerUnknown
	}
	return answerNotApplied
}

// theBooking is the call that all ways make.
var theBooking = book{"A1", new("ann")}

// doBook makes theBooking as a program with the service of an executor does.
func doBook(ctx context.Context, on quorate.Executor, id quorate.CallID) string {
	if on.Service() == strictOffice {
		return answerOf(quorate.Do(ctx, on, strictBook(theBooking), quorate.Once(id)))
	}
	return answerOf(quorate.Do(ctx, on, theBooking, quorate.Once(id)))
}

// ways make theBooking under an id, and return the answer.
var ways = []struct {
	name string
	// exact is set if each release can tell the call from others. Otherwise the outcome of a retry may be unknown.
	exact bool
	call  func(f front, id quorate.CallID) string
}{
	{"Do", true, func(f front, id quorate.CallID) string { return doBook(f.c.t.Context(), f.c.nodes[f.i], id) }},
	{"old client", true, func(f front, id quorate.CallID) string {
		on := f.dial(firstOffice)
		defer on.Close()
		return doBook(f.c.t.Context(), on, id)
	}},
	{"new client", true, func(f front, id quorate.CallID) string {
		on := f.dial(f.c.nodes[f.i].Service())
		defer on.Close()
		return doBook(f.c.t.Context(), on, id)
	}},
	{"ParseCall", true, func(f front, id quorate.CallID) string {
		n := f.c.nodes[f.i]
		call, err := n.Service().ParseCall("book", []byte(`{"seat":"A1","guest":"ann"}`), quorate.Once(id))
		if err != nil {
			return answerOf(nil, err)
		}
		reply := n.Execute(f.c.t.Context(), []quorate.Call{call})[0]
		return answerOf(reply.Value, reply.Err)
	}},
	{"kv.Txn", false, func(f front, id quorate.CallID) string {
		n, operation := f.c.nodes[f.i], any(theBooking)
		if n.Service() == strictOffice {
			operation = strictBook(theBooking)
		}
		result, err := kv.Txn{Then: []any{operation}}.Do(f.c.t.Context(), n, quorate.Once(id))
		return answerOf(result, err)
	}},
	{"HTTP", true, func(f front, id quorate.CallID) string { return f.post(id, "/book", `{"seat":"A1","guest":"ann"}`) }},
	{"HTTP reordered", false, func(f front, id quorate.CallID) string {
		return f.post(id, "/v1/BOOK", `{"guest":"ann","seat":"A1"}`)
	}},
	{"HTTP TXN", false, func(f front, id quorate.CallID) string {
		return f.post(id, "/txn", `{"then":[{"book":{"seat":"A1","guest":"ann"}}]}`)
	}},
	{"Redis", true, func(f front, id quorate.CallID) string { return f.redis(fmt.Sprintf("ONCE %s BOOK A1 ann", id)) }},
	{"Redis EXEC", false, func(f front, id quorate.CallID) string {
		return f.redis("MULTI", "BOOK A1 ann", fmt.Sprintf("ONCE %s EXEC", id))
	}},
	{"Redis EXEC of two", false, func(f front, id quorate.CallID) string {
		return f.redis("MULTI", "SOLD nothing", "BOOK A1 ann", fmt.Sprintf("ONCE %s EXEC", id))
	}},
}

// Each node gets another release that refuses the calls of the first one. With each turn, another release leads.
func TestRetry_AfterAnyChange_GetsTheFirstAnswer(t *testing.T) {
	for turn := range testkit.Size(2, len(laterOffices)) {
		inBubble(t, func(t *testing.T) {
			c := startShop(t, firstOffice, firstOffice, firstOffice)
			defer c.close()
			f, stop := c.serve(c.follower())
			first := make([]string, len(ways))
			for w, way := range ways {
				if first[w] = way.call(f, quorate.CallID(fmt.Sprint("applied-", w))); first[w] == answerUnknown || first[w] == answerNotApplied {
					t.Fatalf("%s: the first attempt is %s", way.name, first[w])
				}
			}
			stop()
			for i := range c.nodes {
				c.upgrade(i, laterOffices[(turn+i)%len(laterOffices)])
			}
			for i, n := range c.nodes {
				f, stop := c.serve(i)
				for w, way := range ways {
					got := way.call(f, quorate.CallID(fmt.Sprint("applied-", w)))
					if got != first[w] && (got != answerUnknown || way.exact || n.Service() == strictOffice) {
						t.Errorf("turn %d, node %d, %s: the retry gets %q, the first answer was %q", turn, i, way.name, got, first[w])
					}
					if got := way.call(f, quorate.CallID(fmt.Sprint("new-", i, "-", w))); got != answerNotApplied {
						t.Errorf("turn %d, node %d, %s: a new call gets %q", turn, i, way.name, got)
					}
				}
				stop()
			}
			c.mustAnswer(0, "SOLD seats", int64(len(ways)))
		})
	}
}

// The node that gets the retry accepts it, and the leader does not.
func TestRetry_RefusedByTheLeader_GetsTheFirstAnswer(t *testing.T) {
	for _, later := range laterOffices[:testkit.Size(2, len(laterOffices))] {
		inBubble(t, func(t *testing.T) {
			c := startShop(t, firstOffice, firstOffice, firstOffice)
			defer c.close()
			first := doBook(t.Context(), c.nodes[0], "applied")
			c.upgrade(1, later)
			c.upgrade(2, later)
			if err := c.nodes[1].MakeLeader(t.Context(), addr(1)); err != nil {
				t.Fatal(err)
			}
			c.converged()
			short, cancel := context.WithTimeout(t.Context(), time.Millisecond)
			defer cancel()
			if got := doBook(short, c.nodes[0], "applied"); got != first || short.Err() != nil {
				t.Errorf("the retry gets %q (its context: %v), the first answer was %q", got, short.Err(), first)
			}
		})
	}
}

// timedBook is valid until the show begins. It takes as long as it says.
type timedBook struct{ Takes time.Duration }

var showHasBegun atomic.Bool

func (timedBook) Validate() error {
	if showHasBegun.Load() {
		return errTooLate
	}
	return nil
}

func (b timedBook) Apply(tx *quorate.Tx) (ticket, error) {
	time.Sleep(b.Takes)
	return book{}.Apply(tx)
}

var timedOffice = boxOffice(quorate.Write[timedBook]("BOOK", ""))

func TestRetry_RefusedByValidate(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		defer showHasBegun.Store(false)
		c := startShop(t, timedOffice, timedOffice, timedOffice)
		defer c.close()
		leader, follower := c.leader(), c.follower()
		f, stop := c.serve(follower)
		defer stop()
		remote := f.dial(timedOffice)
		defer remote.Close()
		slow := timedBook{Takes: 300 * time.Millisecond}
		for i, on := range []quorate.Executor{c.nodes[leader], c.nodes[follower], remote} {
			id, fresh := quorate.Once(quorate.CallID(fmt.Sprint("slow-", i))), quorate.Once(quorate.CallID(fmt.Sprint("fresh-", i)))
			short, cancel := context.WithTimeout(t.Context(), 50*time.Millisecond)
			_, err := quorate.Do(short, c.nodes[leader], slow, id)
			cancel()
			if !quorate.OutcomeUnknown(err) || !errors.Is(err, context.DeadlineExceeded) {
				t.Fatalf("the first attempt returns %v", err)
			}
			showHasBegun.Store(true)
			if got, err := quorate.Do(t.Context(), on, slow, id); err != nil || got.Number != int64(2*i+1) {
				t.Errorf("executor %d: the retry of a call that is still running gets %v, %v", i, got, err)
			}

			before, _ := c.nodes[leader].AwaitRevision(t.Context(), 0)
			_, errFresh := quorate.Do(t.Context(), on, timedBook{}, fresh)
			_, errOtherCall := quorate.Do(t.Context(), on, timedBook{}, id)
			_, errOtherUser := quorate.Do(quorate.WithCaller(t.Context(), "bob"), on, slow, id)
			for k, err := range []error{errFresh, errOtherCall, errOtherUser} {
				if err != error(errTooLate) {
					t.Errorf("executor %d: call %d, which was never applied, gets %v", i, k, err)
				}
			}
			if after, _ := c.nodes[leader].AwaitRevision(t.Context(), 0); after != before {
				t.Errorf("executor %d: invalid calls took the revision from %d to %d", i, before, after)
			}
			showHasBegun.Store(false)
			if got, err := quorate.Do(t.Context(), on, timedBook{}, fresh); err != nil || got.Number != int64(2*i+2) {
				t.Errorf("executor %d: a call that was refused before gets %v, %v", i, got, err)
			}
		}

		// A node that is cut off knows the replies in its state, and cannot tell whether there are others.
		c.converged()
		c.isolate(follower)
		if _, err := quorate.Do(t.Context(), c.nodes[leader], timedBook{}, quorate.Once("unseen")); err != nil {
			t.Fatal(err)
		}
		showHasBegun.Store(true)
		for _, on := range []quorate.Executor{c.nodes[follower], remote} {
			if got, err := quorate.Do(t.Context(), on, slow, quorate.Once("slow-0")); err != nil || got.Number != 1 {
				t.Errorf("%T without a leader: the retry gets %v, %v", on, got, err)
			}
			_, err := quorate.Do(t.Context(), on, timedBook{}, quorate.Once("unseen"))
			if !quorate.OutcomeUnknown(err) || !errors.Is(err, errTooLate) || !errors.Is(err, context.DeadlineExceeded) {
				t.Errorf("%T without a leader: the retry of a call that the node has not seen gets %v", on, err)
			}
		}
		c.heal()
	})
}

// failing returns one of failures, as a command. failingQuery does so as a query.
type (
	failing      struct{ Which int }
	failingQuery failing
)

var (
	errEmpty  = quorate.Errorf("queue", "empty")
	errClosed = quorate.Errorf("queue", "closed and empty")
	failures  = []error{errEmpty, fmt.Errorf("job x: %w", errEmpty), quorate.Errorf("other", "%w, says job x", errEmpty)}
)

func (f failing) Apply(*quorate.Tx) (int64, error)       { return 0, failures[f.Which] }
func (f failingQuery) Read(*quorate.View) (int64, error) { return 0, failures[f.Which] }

var failingOffice = boxOffice(quorate.Write[failing]("FAIL", ""), quorate.Read[failingQuery]("ASK", ""))

func TestErrorsIs_ThroughEachHop(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := startShop(t, failingOffice, failingOffice, failingOffice)
		defer c.close()
		leader, follower := c.nodes[c.leader()], c.nodes[c.follower()]
		f, stop := c.serve(c.follower())
		defer stop()
		remote := f.dial(failingOffice)
		defer remote.Close()
		executors := []quorate.Executor{leader, follower, remote}
		for which, want := range failures {
			for i, on := range executors {
				_, done := quorate.Do(t.Context(), on, failing{which})
				_, cached := quorate.Do(t.Context(), on, failing{which}, quorate.Once(quorate.CallID(fmt.Sprint(which))))
				_, asked := quorate.Ask(t.Context(), on, failingQuery{which})
				_, inTxn := kv.Txn{Then: []any{failing{which}}}.Do(t.Context(), on)
				for k, err := range []error{done, cached, asked, inTxn} {
					if !errors.Is(err, errEmpty) || errors.Is(err, errClosed) || !errors.Is(err, want) || quorate.OutcomeUnknown(err) ||
						quorate.CodeOf(err) != quorate.CodeOf(want) || strings.TrimPrefix(err.Error(), "then[0] FAIL: ") != want.Error() {
						t.Errorf("executor %d, call %d: got %#v, want %v", i, k, err, want)
					}
				}
			}
		}

		// Without a majority, each call ends with its context.
		for i := range c.nodes {
			c.isolate(i)
		}
		for i, on := range executors {
			calls := []func(ctx context.Context) error{
				func(ctx context.Context) error { _, err := quorate.Do(ctx, on, failing{}); return err },
				func(ctx context.Context) error { _, err := quorate.Ask(ctx, on, failingQuery{}); return err },
			}
			if db, ok := on.(quorate.DB); ok {
				calls = append(calls,
					func(ctx context.Context) error { return db.Update(ctx, func(*quorate.Tx) error { return nil }) },
					func(ctx context.Context) error { return db.View(ctx, func(*quorate.View) error { return nil }) })
			}
			for k, call := range calls {
				late, cancel := context.WithTimeout(t.Context(), 200*time.Millisecond)
				err := call(late)
				cancel()
				if !errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) || quorate.CodeOf(err) != quorate.CodeUnavailable {
					t.Errorf("executor %d, call %d: at its deadline it returns %v", i, k, err)
				}
				canceled, cancelWith := context.WithCancelCause(t.Context())
				time.AfterFunc(200*time.Millisecond, func() { cancelWith(errClosed) })
				if err := call(canceled); !errors.Is(err, context.Canceled) || !errors.Is(err, errClosed) || errors.Is(err, context.DeadlineExceeded) {
					t.Errorf("executor %d, call %d: when it is canceled it returns %v", i, k, err)
				}
			}
		}
		c.heal()
	})
}
