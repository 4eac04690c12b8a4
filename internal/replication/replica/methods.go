package replica

import "github.com/quorate/quorate/internal/replication/transport"

// The methods that nodes call on each other, besides those of package raftgroup (1 to 9, 26, 27, 32, 45 to 49) and
// integrity (50 to 54). Package node serves those that are exported.
//
// A number is the version of its request and reply, and never changes. JSON may gain fields; any other
// new form gets a new number, which an older release refuses.
const (
	MethodMemberInfo    transport.Method = 10
	methodExecute       transport.Method = 11
	MethodStatus        transport.Method = 12
	methodReadIndex     transport.Method = 13
	methodTime          transport.Method = 14
	methodUpdate        transport.Method = 15
	MethodJoin          transport.Method = 16
	MethodChangeMembers transport.Method = 17
	methodHeadroom      transport.Method = 18
	MethodPing          transport.Method = 19 // has no body and no reply
	MethodRaiseLevel    transport.Method = 20
	methodExecuteShaped transport.Method = 21
	methodSettle        transport.Method = 22
	methodRecord        transport.Method = 23
	methodCanRun        transport.Method = 24
	methodLog           transport.Method = 25

	// methodReadIndexInTerm is methodReadIndex with the term of the follower.
	methodReadIndexInTerm transport.Method = 29
	methodSpace           transport.Method = 31
	methodWait            transport.Method = 36
	methodWithdraw        transport.Method = 37
	methodUpdateOnce      transport.Method = 40
)
