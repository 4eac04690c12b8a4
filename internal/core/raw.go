package core

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/internal/types/shape"
)

// Raw is the inner part of a call. Its fields are grouped by who may write them. Every layer may read them.
type Raw struct {
	FromCaller
	FromServer
	FromNode
	// Refusal, if not nil, is the *quorate.Error of a call that must not be executed. Any layer may set it. An Executor answers
	// the call with its cached reply, and with this error if there is none.
	Refusal error
	// Decoded is nil, or what the check of the call has made of its Args, for the first run in this process. Any layer may set it in
	// its own copy of the call. A node counts it against an args.Budget, and drops it when it answers the call.
	Decoded *args.Decoded
}

// FromCaller is what the caller asks for. It is written by whoever makes the call, decodes it, or retries it for the caller.
type FromCaller struct {
	// Args holds the arguments by position. nil is an omitted one.
	Args [][]byte
	// Database is the database of package kv in which the call runs. Inside another call, 0 is that call's database.
	Database int
	// Shapes is what Args were encoded by, if the call comes from another process, and what its reply will be
	// decoded by. It is nil for the shapes of the service that executes the call.
	Shapes *shape.Calls
	// AckedBelow means that the client has the replies to all calls of its client session with lower numbers.
	AckedBelow uint64
	// StepWait is how long the step of a watch may wait on the node; 0 for other calls.
	StepWait time.Duration
	// Wait is nil unless the call waits while its operation is blocked.
	Wait *Wait
	// Revision, if not nil, gets the revision of the reply. See quorate.RevisionInto.
	Revision *uint64
	// Once tells the executor to retry a call without an id safely: under an id that it assigns, or on the leader
	// with a receipt.
	Once bool
	// Checked means that the arguments were created and validated in this process.
	Checked bool
	// Guessed means that this release cannot encode the call, which has a Refusal. Its name and Args are what another
	// release has probably made of it, so a cached reply with another fingerprint may still belong to it.
	Guessed bool
	// Packed means that the caller reads the result without a tree, so the Executor may return it packed.
	Packed bool
	// Shows means that the caller only shows the result, as the APIs do. The Go client then sets Whole if a marshaler of the result
	// may need a hidden field.
	Shows bool
	// Whole means that the result is wrong without its hidden fields. It travels with the call. A client gets no such field, so for
	// a Remote call the node runs the marshalers, and sends what they show. The step of a watch gets its rows as JSON.
	Whole bool
	// OwnRows marks a step of Table.Watch, which gets the rows with their hidden fields. It does not leave the process.
	OwnRows bool
}

// FromServer is written by the server that has received the call, whatever its client has sent. A forwarded call keeps its client.
type FromServer struct {
	// Login is whose rights the call has.
	Login acl.Login
	// Address is that of the client, without its port; "" within the process. What is limited on the leader is shared among addresses.
	Address string
	// Memory is what the connection or request of the call may hold, which includes the reply. A call
	// whose reply does not fit is not applied. nil has no limit.
	Memory *share.Account
	// Budget is nil unless the reply must fit a message to another process.
	Budget *ReplyBudget
	// Turns is that of the server, for reading and for long replies. A zero one is replaced by that of the node.
	Turns share.Turns
	// Overtime, unless it is nil, is called again and again while a query runs longer than the time limit of a call. Its error ends
	// the query.
	Overtime func() error
	// Port is that of the client, 0 if unknown. It tells the connections of an Address apart.
	Port uint16
	// Remote means that a client in another process has encoded the arguments, and gets the encoded reply.
	Remote bool
	// Polls means that the client repeats this query while it is blocked.
	Polls bool
	// AsIs lets a stale read skip the wait for the writes that its node has acknowledged. Servers follow the state with it.
	AsIs bool
}

// FromNode is written by the node, on the way from its Executor to the state machine.
type FromNode struct {
	// Term is that of the leader to which another node forwarded the call; 0 if none did. No other
	// leader may execute it. Tag is the number under which the log tells that node the reply.
	Term, Tag uint64
	// Fence is the only term in which the call may be executed, and only by this node; 0 for any.
	Fence uint64
	// Follows means that the call before it in a batch is of the same caller. The batcher sets it.
	Follows bool
}

// ArgsBytes returns the size of the arguments of a call.
func (r *Raw) ArgsBytes() (size int) {
	for _, arg := range r.Args {
		size += len(arg)
	}
	return size
}

// Blocked is the error of quorate.Blocked. It stays in the process that ran the operation, as the cause of its error.
type Blocked struct {
	Err error
	// Until is the time of day at which the operation runs again in any case; zero for never.
	Until time.Time
	// OnlySleeps is true if the code has given no error, so that Err is a substitute.
	OnlySleeps bool
}

// Error returns the text of Err.
func (b *Blocked) Error() string { return b.Err.Error() }

// Unwrap returns Err.
func (b *Blocked) Unwrap() error { return b.Err }

// Wait says how a call waits while its operation is blocked. Copies of a call share it, so it is never modified.
type Wait struct {
	// Max is how much longer the call may wait.
	Max time.Duration
	// Waited is how long it has waited elsewhere. That decides its place in the line, so no clocks are compared.
	Waited time.Duration
	// Patience is how long a node tries to reach a leader for the call, so that its client can move to another node.
	// With 0 it tries until the deadline.
	Patience time.Duration
}

// lastRunTime is how much of the time until a deadline is left for the last run of a call: a forward and a commit
// between continents.
const lastRunTime = 500 * time.Millisecond

// Since returns what is left of a wait that began at a time. It ends early enough for the deadline of ctx.
func (w Wait) Since(ctx context.Context, began time.Time) Wait {
	if deadline, ok := ctx.Deadline(); ok {
		whole := deadline.Sub(began)
		w.Max = min(w.Max, whole-min(whole/5, lastRunTime))
	}
	passed := time.Since(began)
	w.Max = max(w.Max-passed, 0)
	w.Waited += passed
	return w
}

// ReplyBudget is the space in the one message that carries the replies to some calls. A command whose result does not fit
// is rolled back. It is safe for concurrent use.
type ReplyBudget struct {
	// Max is the size of the largest reply.
	Max int
	// Full refuses the first call whose reply needs another message, and all later calls, so that their sender retries them
	// in order.
	Full error

	used atomic.Int64
}

// refusalBytes is reserved for each call, for an error in place of its reply.
const refusalBytes = 256

// Init sets the budget of a message of some size for so many calls.
func (b *ReplyBudget) Init(messageBytes, calls int, full error) {
	b.Max = messageBytes - refusalBytes*(calls+1)
	b.Full = full
}

// Left returns the remaining bytes. It is negative once a reply has not fit.
func (b *ReplyBudget) Left() int { return b.Max - int(b.used.Load()) }

// Take counts a reply, and reports whether it fits.
func (b *ReplyBudget) Take(bytes int) bool { return int(b.used.Add(int64(bytes))) <= b.Max }
