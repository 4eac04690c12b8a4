package transport

// Method identifies a message between nodes. A method is served on one class, by the package that registers its handler
// and documents its body.
//
// The number is the version of the request and the reply, and never changes. JSON may gain fields. Any other new form gets
// a number above all these. The numbers 11, 13, 18 and 61 belonged to methods that are gone, and are never used again.
//
// A node registers all its handlers before it accepts a connection, so it serves every method of its release even while it
// starts or stops. A new method may be sent only if the sender can do without it, or if the cluster level shows that every
// member serves it.
type Method uint8

// The methods of package raftgroup.
const (
	MethodAppend     Method = 1
	MethodHeartbeat  Method = 2
	MethodVote       Method = 3
	MethodPreVote    Method = 4
	MethodTimeoutNow Method = 5
	MethodConfirm    Method = 6
	MethodSnapshot   Method = 7
	MethodSucceed    Method = 8
	MethodCompare    Method = 9
	MethodProbe      Method = 26
	MethodCheckIn    Method = 27
	MethodRoom       Method = 32
	MethodHandover   Method = 45
	MethodBandwidth  Method = 46
	MethodDiscard    Method = 47
	MethodSendState  Method = 48
	MethodState      Method = 49
	MethodCommit     Method = 55

	MethodObserverHeartbeat Method = 60 // MethodHeartbeat for a member that never votes
)

// The methods of package replica.
const (
	MethodUpdate          Method = 15
	MethodExecuteShaped   Method = 21
	MethodSettle          Method = 22
	MethodReadIndexInTerm Method = 29
	MethodWait            Method = 36
	MethodWithdraw        Method = 37
	MethodUpdateOnce      Method = 40
	MethodExecuteTraced   Method = 56 // MethodExecuteShaped whose calls may have traces
	MethodWaitTraced      Method = 57 // the same for MethodWait
	MethodKnowsCall       Method = 58
	MethodExecuteScripts  Method = 72 // MethodExecuteTraced whose calls name their scripts
)

// The methods of the other parts of a replica.
const (
	MethodTime   Method = 14 // package clocksync
	MethodRecord Method = 23 // package shapeguard
	MethodCanRun Method = 24 // package shapeguard
	MethodLog    Method = 25 // package logarchive
	MethodSpace  Method = 31 // package diskspace

	MethodCrashes Method = 71 // package leaderjob
	MethodProgram Method = 74 // package leaderjob
)

// The methods of package integrity. Requests and replies are JSON.
const (
	MethodPrepare   Method = 50
	MethodDigest    Method = 51
	MethodReport    Method = 52
	MethodCondition Method = 53
	MethodVerify    Method = 54
	MethodRow       Method = 59
)

// The methods of package peers.
const (
	MethodMemberInfo    Method = 10
	MethodJoin          Method = 16
	MethodChangeMembers Method = 17
	MethodPing          Method = 19 // has no body and no reply
	MethodRaiseLevel    Method = 20
	MethodDismiss       Method = 62 // has no body and no reply
	MethodInit          Method = 70
)

// The methods of package node.
const (
	MethodStatus Method = 12
	MethodCensus Method = 73
)
