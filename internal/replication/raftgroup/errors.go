package raftgroup

import (
	"errors"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

// proposalError returns the error and the outcome of an entry for which raft returned err. It is
// the only place where errors of raft get an outcome:
//
//	ErrNotLeader                     not_applied  raft did not accept the entry: it is
//	ErrLeadershipTransferInProgress  not_applied  in no log and never will be
//	ErrEnqueueTimeout                not_applied  (only with a timeout, which Propose
//	                                              does not set)
//	ErrLeadershipLost                unknown      the entry is in the log of this node,
//	                                              perhaps of a majority
//	ErrRaftShutdown                  unknown      returned both for entries that raft did
//	                                              not accept and for some that are committed
//	ErrAbortedByRestore              unknown      only after raft.Restore, which is not used
//	a failed write                   unknown      the entry may be on disk
//	a failed merge                   unknown      the entry is committed, and another
//	                                              program may be able to merge it
//
// Any other error is unknown.
func proposalError(err error) *quorate.Error {
	switch {
	case errors.Is(err, raft.ErrNotLeader):
		return quorate.Errorf(quorate.CodeUnavailable, "this node is not the leader")
	case errors.Is(err, raft.ErrLeadershipTransferInProgress):
		return errHandingOver
	case errors.Is(err, raft.ErrEnqueueTimeout):
		return quorate.Errorf(quorate.CodeUnavailable, "this node is too busy to accept the call")
	case errors.Is(err, raft.ErrLeadershipLost):
		return retry.Unknown("this node lost leadership before a majority confirmed the call")
	case errors.Is(err, raft.ErrRaftShutdown):
		return retry.Unknown("this node stopped taking part in the cluster while the call was in flight")
	}
	return retry.Unknown(err.Error())
}

// changeError is proposalError for a change of the configuration. raft also refuses a change by its content, with
// errors that have no name, before it gives the entry an index (raft.go: appendConfigurationEntry).
func changeError(future raft.IndexFuture, err error) *quorate.Error {
	// After ErrRaftShutdown, raft may not have finished with the future.
	if !errors.Is(err, raft.ErrRaftShutdown) && future.Index() == 0 {
		return quorate.Errorf(quorate.CodeUnavailable, "the membership change was not accepted: %v", err)
	}
	return proposalError(err)
}

func errNotParticipating() error {
	return quorate.Errorf(quorate.CodeUnavailable, "this node is not currently participating in the cluster")
}

func errStopping(err error) error {
	return quorate.Errorf(quorate.CodeUnavailable, "this node is stopping: %v", err)
}
