//go:build long

package chaos

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/test/procs"
	"github.com/quorate/quorate/internal/test/testkit"
)

// creditCall is a call of testdata/credits, with the result that each form of the service gives its own callers.
type creditCall struct {
	operation, body     string
	released, corrected int64
}

var (
	zeroGrant  = creditCall{"grant", `{"to":"ann","credit":0}`, 10, 0}
	mixedOrder = creditCall{"order", `{"to":"ann","lines":[{"name":"a","count":0},{"name":"b","count":5},{"name":"c"}]}`, 9, 7}
	// plainCreditCalls mean the same in both forms, and v0.6.0 executes them for any caller.
	plainCreditCalls = []creditCall{{"grant", `{"to":"ann"}`, 10, 10}, {"grant", `{"to":"ann","credit":7}`, 7, 7}}
	// changedCreditCalls of the corrected form need a node of that form.
	changedCreditCalls = []creditCall{zeroGrant, mixedOrder, {"quote", `{"lines":[{"name":"a","count":0},{"name":"b"}]}`, 4, 2}}
)

// credits is a cluster of testdata/credits, and the balance that its account must have.
type credits struct {
	*cluster
	released, corrected string
	balance             int64
	calls               int
}

// A service with defaults, tagged fields, a duration and an expiring row goes from v0.6.0 to its corrected form and back. The
// zero of an old caller stays the default, and the zero of a new caller arrives or is refused.
func TestUpgrade_DeclarationsAreCorrectedAndRolledBack(t *testing.T) {
	const source = "testdata/credits/"
	c := &credits{released: testkit.PreviousRelease(t).Build(t, source+"main.go", source+"released.go")}
	c.corrected = procs.MustBuild(t, ".", "./"+source)
	c.cluster = newCluster(t, settings{program: c.released, env: []string{}, resp: true})
	c.expect(c.goCall(c.released, 0, "first", mixedOrder), mixedOrder, mixedOrder.released)
	c.checkCallers()

	for i, changed := range []creditCall{zeroGrant, mixedOrder} {
		c.replace(i+1, c.corrected)
		c.mustRun(c.released, "members", "make-leader", c.nodes[0].config.Peer)
		if c.leader() != 0 {
			t.Fatal("the node of v0.6.0 does not lead")
		}
		c.expect(c.httpCall(i+1, changed), changed, changed.corrected)
		c.checkCallers()
	}
	c.replace(0, c.corrected)
	c.checkCallers()
	c.checkExportGoesBack()

	for i := range c.nodes {
		c.replace(i, c.released)
		c.checkCallers()
	}
}

func (c *credits) replace(node int, program string) {
	c.stop(node)
	c.nodes[node].program = program
	c.start(node)
	c.waitReady(node)
}

// checkExportGoesBack restores the rows that the corrected form exports, which note their shape, with v0.6.0.
func (c *credits) checkExportGoesBack() {
	c.t.Helper()
	backup, rows := filepath.Join(c.dir, "credits.qbk"), filepath.Join(c.dir, "credits.jsonl")
	c.mustRun(c.corrected, "backup", backup)
	exported, err := exec.Command(c.corrected, "backup", "rows", backup).Output()
	c.must(err)
	c.must(os.WriteFile(rows, c.withoutDecodedRows(exported), 0o600))
	out, err := exec.Command(c.released, "restore", rows, "--data-dir", filepath.Join(c.dir, "restored")).CombinedOutput()
	if err != nil || !strings.Contains(string(exported), `"note"`) {
		c.t.Errorf("restore of v0.6.0: %v: %s\nthe rows are %s", err, out, exported)
	}
}

// withoutDecodedRows takes the changelog's step for a restore by v0.6.0: it removes row and row_sum from each line with stored_row.
func (c *cluster) withoutDecodedRows(exported []byte) (edited []byte) {
	for line := range bytes.Lines(exported) {
		var members map[string]json.RawMessage
		c.must(json.Unmarshal(line, &members))
		if members["stored_row"] != nil {
			delete(members, "row")
			delete(members, "row_sum")
			shorter, err := json.Marshal(members)
			c.must(err)
			line = append(shorter, '\n')
		}
		edited = append(edited, line...)
	}
	return edited
}

// checkCallers makes each call through each node, with both forms of the Go client and over HTTP.
func (c *credits) checkCallers() {
	c.t.Helper()
	anyCorrected := false
	for _, p := range c.nodes {
		anyCorrected = anyCorrected || p.program == c.corrected
	}
	for node, p := range c.nodes {
		for _, call := range plainCreditCalls {
			c.expect(c.goCall(c.released, node, c.newID(), call), call, call.released)
			c.expect(c.goCall(c.corrected, node, c.newID(), call), call, call.corrected)
			c.expect(c.httpCall(node, call), call, call.released)
		}
		for _, call := range changedCreditCalls {
			c.expect(c.goCall(c.released, node, c.newID(), call), call, call.released)
			if got := c.goCall(c.corrected, node, c.newID(), call); anyCorrected {
				c.expect(got, call, call.corrected)
			} else if !strings.Contains(got, "upgrade such nodes first") {
				c.t.Errorf("%s %s on v0.6.0: got %q, want a refusal with its cause", call.operation, call.body, got)
			}
		}
		inTxn := creditCall{operation: "txn", body: `{"then":[{"order":` + mixedOrder.body + `}]}`}
		want := mixedOrder.released
		if p.program == c.corrected {
			want = mixedOrder.corrected
		}
		if got := c.httpCall(node, inTxn); !strings.Contains(got, fmt.Sprintf(`"value":%d`, want)) {
			c.t.Errorf("a transaction through node %d: got %s, want the result %d", node, got, want)
		}
		c.balance += want

		if got := c.goCall(c.released, node, "first", mixedOrder); got != fmt.Sprint(mixedOrder.released) {
			c.t.Errorf("a retry through node %d: got %q, want the first answer", node, got)
		}
		if got := c.httpCall(node, creditCall{operation: "balance", body: `{"to":"ann"}`}); got != fmt.Sprint(c.balance) {
			c.t.Fatalf("node %d has the balance %s, want %d", node, got, c.balance)
		}
	}
}

// expect compares a result, and adds it to the balance unless the call is a query.
func (c *credits) expect(got string, call creditCall, want int64) {
	c.t.Helper()
	if got != fmt.Sprint(want) {
		c.t.Fatalf("%s %s: got %q, want %d", call.operation, call.body, got, want)
	}
	if call.operation != "quote" {
		c.balance += want
	}
}

func (c *credits) newID() string {
	c.calls++
	return "call-" + strconv.Itoa(c.calls)
}

// goCall returns the result or the error that the Go client of a program gets.
func (c *credits) goCall(program string, node int, id string, call creditCall) string {
	out, _ := exec.Command(program, "call", c.nodes[node].config.RESP, id, call.operation, call.body).CombinedOutput()
	return string(out)
}

func (c *credits) httpCall(node int, request creditCall) string {
	got, outcome := c.postUntilAnswered(c.http, node, call{path: "/" + request.operation, body: request.body, id: c.newID()})
	if outcome != acknowledged {
		return got.String()
	}
	return string(got.Value)
}
