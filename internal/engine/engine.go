// Package engine defines what package core shares with the packages that run services: the state
// below a transaction, the context of a command, and the inner part of a call.
package engine

import (
	"errors"
	"iter"
	"log/slog"
	"time"

	"github.com/quorate/quorate/internal/acl"
	"github.com/quorate/quorate/internal/base/logtime"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/types/index"
	"github.com/quorate/quorate/internal/types/shape"
)

// ErrAbandoned is the panic value of a state that is used after its command ran for too long, or
// after it was closed. Other commands run meanwhile, and the abandoned one has no effect.
var ErrAbandoned = errors.New("the call was abandoned because it took too long")

// NameBytesMax bounds the name of an operation, which is part of every call.
const NameBytesMax = 64

// CallerBytesMax bounds the name of a caller.
const CallerBytesMax = 128

// ResultsBytesMax bounds the total size of the results of the calls in a transaction, so that one
// message between nodes can hold them.
const ResultsBytesMax = 12 << 20

// ReplyWaitMin is how long a caller without a deadline waits for a reply at least.
const ReplyWaitMin = 5 * time.Second

// ReplyWait returns that wait for a time limit of calls. It leaves 4 s for an election and for the commit.
func ReplyWait(callTimeout time.Duration) time.Duration {
	return max(ReplyWaitMin, callTimeout+ReplyWaitMin-time.Second)
}

// ReadState is the ordered key space that a query reads. Returned slices must not be modified and
// stay valid.
type ReadState interface {
	// Get returns the value of a key, and whether it exists.
	Get(key []byte) (value []byte, found bool)
	// Scan yields keys and values in order from start (inclusive) to end (exclusive). A nil end
	// means no upper bound.
	Scan(start, end []byte) iter.Seq2[[]byte, []byte]
	// ScanBackward yields the same in descending order.
	ScanBackward(start, end []byte) iter.Seq2[[]byte, []byte]
	// Expiry returns the log time at which a key expires, 0 if it does not exist or has no
	// expiry.
	Expiry(key []byte) logtime.Time
}

// State is an ordered key space that a command can write. It retains the slices passed to Set.
//
// A scan shows the newest value of a key that is written during the scan. It does not show keys
// that are added during the scan, even if they existed and were deleted before.
type State interface {
	ReadState
	// Set stores a value without an expiry.
	Set(key, value []byte)
	// Replace stores a value and keeps the expiry.
	Replace(key, value []byte)
	// SetExpiry sets the log time at which an existing key expires; 0 removes the expiry.
	SetExpiry(key []byte, end logtime.Time)
	// Delete deletes a key and its expiry.
	Delete(key []byte)
	// Savepoint returns a function that undoes all later writes. If several savepoints are
	// open, only the newest one may be restored.
	Savepoint() (restore func())
}

// KeyChange is a key with its values before and after some writes; nil if it has none.
type KeyChange struct{ Key, Old, New []byte }

// ApplyContext is the context in which a command or query runs.
type ApplyContext struct {
	// Revision is the number of transactions in the state that a query sees. For a command, it
	// is one more.
	Revision uint64
	// Time is the log time of the state: for a command, that of its entry. Keys that expire at
	// or before it do not exist.
	Time logtime.Time
	// Offset converts log time to the time of day.
	Offset logtime.Offset
	// NextExpiry is a lower bound of all expiries in the state, 0 if there are none.
	NextExpiry logtime.Time
	// Level is the cluster level of the state; 0 without a cluster.
	Level int
	// Term is the term of the newest log entry in the state; 0 without a cluster.
	Term uint64
	// Database is the database of package kv in which the operation runs.
	Database int
	// Caller is the user who made the call.
	Caller string
	// Origin is the login and address of the client; zero for the process itself.
	Origin acl.Origin
	// User has the rights of the call; nil if it has all.
	User *acl.User
	// Clock is the current log time as the node knows it, 0 for commands. Queries use it only
	// to compute times to live.
	Clock logtime.Time
	// ReadCaller is set once the operation has asked for Caller.
	ReadCaller bool
	// Scans limits the table scans that replace indexes which are not ready, and Scanned is their time in this call.
	Scans   *index.ScanBudget
	Scanned time.Duration
	// Optimistic means that the transaction runs on a follower, and the leader will repeat its writes.
	Optimistic bool
	// Replay means that the command is from a log of release v0.1.0, which has accepted it.
	Replay bool
	// TimeMax is the time limit of the call, and Began its start if it runs code of the user. Both are zero without a node.
	TimeMax time.Duration
	Began   time.Time
	// Log is the log of the node. It is nil without a node.
	Log *slog.Logger
	// Guard is told of mistakes in the call, which has this Operation and ID. It is nil without a state machine.
	Guard         Guard
	Operation, ID string
	// TraceParent is the field of quorate.Call.
	TraceParent string
}

// Raw is the inner part of a call. Its fields are grouped by who may write them. Every layer may read them.
type Raw struct {
	FromCaller
	FromServer
	FromNode
	// Refusal, if not nil, is the *quorate.Error of a call that must not be executed. Any layer may set it. An Executor answers
	// the call with its cached reply, and with this error if there is none.
	Refusal error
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
	// AckedBelow means that the client has the replies to all calls of its session with lower numbers.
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
	// Port is that of the client, 0 if unknown. It tells the connections of an Address apart.
	Port uint16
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
