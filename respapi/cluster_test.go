package respapi_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/respapi"
)

// Each node is the primary of all slots for its clients, so that they need no other one.
func TestCluster_NamesThisNodeFirst(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Executor: member{inmem.New(notes), "c1"}, Address: "n2:7301"})
	c := mustDial(t, address)
	const n1, n2 = "f0c19ce126953db328d329dd05518276583a8792", "f4d9cf33408c46398e5dad6861d3be38ca26b622"
	node := func(id, host, role string) string {
		return fmt.Sprintf("*14 $2 id $40 %s $4 port :7301 $2 ip $2 %[2]s $8 endpoint $2 %[2]s $4 role $%d %s $18 replication-offset :0 $6 health $6 online",
			id, host, len(role), role)
	}
	for _, tt := range []struct{ command, answer string }{
		{"CLUSTER MYID", "$40 " + n2},
		{"CLUSTER SLOTS", "*1 *4 :0 :16383 *4 $2 n2 :7301 $40 " + n2 + " *0 *4 $2 n1 :7301 $40 " + n1 + " *0"},
		{"CLUSTER SHARDS", "*1 *4 $5 slots *2 :0 :16383 $5 nodes *2 " + node(n2, "n2", "master") + " " + node(n1, "n1", "replica")},
		{"CLUSTER NODES", "$211 " + n2 + " n2:7301@7301 myself,master - 0 0 1 connected 0-16383\n" +
			n1 + " n1:7301@7301 slave " + n2 + " 0 0 1 connected"},
		{"CLUSTER KEYSLOT foo", ":12182"},
		{"CLUSTER KEYSLOT {foo}bar", ":12182"},
		{"CLUSTER KEYSLOT {}foo", ":9500"},
		{"CLUSTER KEYSLOT 123456789", ":12739"},
		{"READONLY", "+OK"},
		{"READWRITE", "+OK"},
		{"ASKING", "+OK"},
		{"CLUSTER MEET a 1", "-ERR unknown subcommand 'MEET'. Try CLUSTER HELP."},
	} {
		c.mustAnswer(tt.command, tt.answer)
	}
	c.send("CLUSTER INFO", "INFO cluster")
	if info := c.read().Text(); !strings.Contains(info, "cluster_state:ok") || !strings.Contains(info, "cluster_known_nodes:2") {
		t.Error(info)
	}
	if info := c.read().Text(); !strings.Contains(info, "cluster_enabled:1") {
		t.Error(info)
	}
}

// A server that does not know its own address is a single one.
func TestCluster_Disabled(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	mustDial(t, address).mustAnswer("CLUSTER SLOTS", "-ERR This instance has cluster support disabled")
}

// Some clients ignore that there is no database 1. Their FLUSHDB must not empty database 0.
func TestSelect_OtherDatabase(t *testing.T) {
	_, address := mustServe(t, respapi.Config{})
	c := mustDial(t, address)
	const refused = "-ERR the selected database does not exist, or the last SELECT failed: send SELECT again"
	for _, tt := range []struct{ command, answer string }{
		{"SELECT 1", "-ERR DB index is out of range"},
		{"PUT a 1", refused},
		{"PING", "+PONG"},
		{"SELECT 0", "+OK"},
		{"PUT a 1", "$1 1"},
		{"SELECT -1", "-ERR DB index is out of range"},
		{"ONCE x PUT a 1", refused},
		{"MULTI", "+OK"},
		{"PUT a 1", refused},
		{"DISCARD", "+OK"},
		{"RESET", "+RESET"},
		{"PUT a 1", "$1 1"},
		{"MULTI", "+OK"},
		{"SELECT 1", "+QUEUED"},
		{"PUT a 2", refused},
		{"EXEC", "-EXECABORT Transaction discarded because of previous errors."},
		{"MULTI", "+OK"},
		{"SELECT 0", "+QUEUED"},
		{"PUT a 2", "+QUEUED"},
	} {
		c.mustAnswer(tt.command, tt.answer)
	}
}
