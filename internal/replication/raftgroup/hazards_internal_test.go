package raftgroup

import (
	"os"
	"reflect"
	"strings"
	"testing"
	"time"
)

// hashicorp/raft v1.7.3 and v1.8.0 have twelve known hazards, H1 to H12. Each has a test that would fail if this
// package did not prevent it. The planted bugs internal/test/mutation/bugs/h*.txt remove the
// prevention, and the test must then fail.
//
//	H1   heartbeats are handled concurrently with the main goroutine  heartbeat_test.go
//	H2   a vote is written in two steps                               vote_test.go
//	H3   VerifyLeader counts responses to earlier requests            read_test.go
//	H4   VerifyLeader counts members without a vote                   read_test.go
//	H5   a snapshot does not delete entries that conflict with it     snapshot_test.go
//	H6   a leadership transfer never ends                             transfer_test.go
//	H7   RestoreCommittedLogs skips configurations                    hazards_internal_test.go
//	H8   other log stores do not build with v1.8.0                    hazards_internal_test.go
//	H9   futures are never answered                                   group_test.go
//	H10  raft goes on after a failed write                            disk_fault_test.go
//	H11  an older snapshot replaces a newer one                       snapshot_test.go, snapshots/store_internal_test.go
//	H12  a follower commits up to the end of its own log              commit_index_test.go

// This is H7. With RestoreCommittedLogs, NewRaft hands committed entries over before the goroutine that
// receives them runs, and hangs after 128 batches (api.go: restoreFromCommittedLogs). It also skips
// committed configurations, so a node may restart without members. The state here is on disk and does not
// need the option. The log store does not implement the interface for it either, so raft would refuse to
// start. The option came with v1.8.0, which a host module may choose, so the test must compile without it.
func TestRaftConfig_DoesNotRestoreCommittedLogs(t *testing.T) {
	config := reflect.Indirect(reflect.ValueOf(raftConfig(&Config{ElectionTimeout: time.Second})))
	if option := config.FieldByName("RestoreCommittedLogs"); option.IsValid() && option.Bool() {
		t.Error("RestoreCommittedLogs is set")
	}
	if _, ok := any(new(logStore)).(interface{ StageCommitIndex(uint64) error }); ok {
		t.Error("the log store implements CommitTrackingLogStore")
	}
}

// This is H8. raft-boltdb and raft-wal do not build with raft v1.8.0, and raft-wal does not open on
// Windows. So the log store is our own.
func TestModule_HasNoOtherLogStore(t *testing.T) {
	sums, err := os.ReadFile("../../../go.sum") // names the modules that dependencies ask for, too
	mustSucceed(t, err)
	for _, other := range []string{"raft-boltdb", "raft-wal", "raft-mdb"} {
		if strings.Contains(string(sums), other) {
			t.Errorf("%s is in the module", other)
		}
	}
	if !strings.Contains(string(sums), "github.com/hashicorp/raft v1.7.3 h1:") {
		t.Error("raft is not v1.7.3: check the hazards again")
	}
}
