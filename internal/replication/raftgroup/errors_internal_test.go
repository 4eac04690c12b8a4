package raftgroup

import (
	"errors"
	"testing"

	"github.com/hashicorp/raft"

	"github.com/quorate/quorate"
)

// The table of outcomes covers every error that raft returns for an entry.
func TestProposalError(t *testing.T) {
	for err, want := range map[error]bool{
		raft.ErrNotLeader:                    false,
		raft.ErrEnqueueTimeout:               false,
		raft.ErrLeadershipTransferInProgress: false,
		raft.ErrLeadershipLost:               true,
		raft.ErrRaftShutdown:                 true,
		raft.ErrAbortedByRestore:             true,
		errors.New("disk on fire"):           true,
	} {
		got := proposalError(err)
		if got.OutcomeUnknown != want || got.Code != quorate.CodeUnavailable || got.Message == "" {
			t.Errorf("%v has the outcome %+v", err, got)
		}
	}
}

// indexFuture is a future whose entry has an index, or none if it is 0.
type indexFuture uint64

func (indexFuture) Error() error    { return nil }
func (f indexFuture) Index() uint64 { return uint64(f) }

func TestChangeError(t *testing.T) {
	for _, tt := range []struct {
		err     error
		index   indexFuture
		unknown bool
	}{
		{raft.ErrNotLeader, 0, false},
		{errors.New("configuration changed since 3"), 0, false},
		{raft.ErrRaftShutdown, 0, true},
		{raft.ErrLeadershipLost, 7, true},
		{errors.New("disk on fire"), 7, true},
	} {
		if got := changeError(tt.index, tt.err); got.OutcomeUnknown != tt.unknown {
			t.Errorf("%v at index %d has the outcome %+v", tt.err, tt.index, got)
		}
	}
}
