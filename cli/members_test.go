package cli_test

import (
	"context"
	"encoding/json"
	"regexp"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/respapi"
)

// members returns the status of a cluster that n1 leads.
func members(list ...string) string {
	return `{"id":"1","leader":"1","members":[` + strings.Join(list, ",") + `]}`
}

// The members of a cluster.
const (
	leader   = `{"id":"1","name":"n1","peer":"10.0.0.1:7302","version":"v1.2.0","voter":true,"reached":true,"role":"leader","applied_index":9}`
	voter    = `{"id":"2","name":"n2","peer":"10.0.0.2:7302","version":"v1.2.0","voter":true,"reached":true,"role":"follower","applied_index":7,"lag":2}`
	third    = `{"id":"3","name":"n3","peer":"10.0.0.3:7302","voter":true,"reached":true,"role":"follower","applied_index":9}`
	lost     = `{"id":"3","name":"n3","peer":"10.0.0.3:7302","voter":true,"reached":false,"silent_ms":90400,"error":"connection refused"}`
	standby  = `{"id":"4","name":"n4","peer":"10.0.0.4:7302","reached":true,"role":"follower","applied_index":9}`
	learner  = `{"id":"5","name":"n5","peer":"10.0.0.5:7302","reached":true,"role":"follower","lag":9}`
	observer = `{"id":"6","name":"app1","peer":"10.0.1.1:7302","never_vote":true,"reached":true,"role":"follower","applied_index":9}`
	departed = `{"id":"7","name":"app2","peer":"10.0.1.2:7302","never_vote":true,"reached":false,"silent_ms":5000,"failure":"unresolved","error":"no such host"}`
)

// withoutCommand replaces a quoted command, which begins with the path of the test.
func withoutCommand(text, words string) string {
	return regexp.MustCompile("`[^`]+ "+regexp.QuoteMeta(words)+"[^`]*`").ReplaceAllString(text, "COMMAND")
}

func TestMembers_Output(t *testing.T) {
	const want = `2 of 3 voters answer, n1 leads, none may fail

NAME  ID  ADDRESS        ROLE     LAG  CONTACT    VERSION
n1    1   10.0.0.1:7302  leader   0    now        v1.2.0
n2    2   10.0.0.2:7302  voter    2    now        v1.2.0
n3    3   10.0.0.3:7302  voter    -    1m30s ago  -
n4    4   10.0.0.4:7302  standby  0    now        -

warning  connection refused
  next   Start it, or check the network. The standby n4 replaces it after --replace-after. If it is permanently lost, and no new node gets its name, you need not wait: run COMMAND.
  see    docs/operate/troubleshooting.md#a-missing-member
`
	node := mustServe(t, &fake{reply: done}, withStatus(members(leader, voter, lost, standby)))
	if got := run(t, "", "members", "--addr", node); got.exit != 0 || withoutCommand(got.out, "members remove 3 --addr "+node) != want {
		t.Errorf("exit %d, errors %q, output:\n%s", got.exit, got.log, got.out)
	}
	if got := run(t, "", "members", "-o", "json", "--addr", node); got.exit != 0 || !strings.HasPrefix(got.out, `{"members":[{"id":"1",`) {
		t.Errorf("exit %d, errors %q, output:\n%s", got.exit, got.log, got.out)
	}
}

func TestMembersAndStatus_Observers(t *testing.T) {
	node := mustServe(t, &fake{reply: done}, withStatus(members(departed, observer, leader)))
	for command, want := range map[string]string{"members": `
NAME  ID  ADDRESS        ROLE      LAG  CONTACT  VERSION
n1    1   10.0.0.1:7302  leader    0    now      v1.2.0
app1  6   10.0.1.1:7302  observer  0    now      -
app2  7   10.0.1.2:7302  observer  -    5s ago   -
`, "status": `
NAME  ID  ADDRESS        ROLE      LAG  CONTACT  TERM  APPLIED  HASH
n1    1   10.0.0.1:7302  leader    0    now      0     9        
app1  6   10.0.1.1:7302  observer  0    now      0     9        
app2  7   10.0.1.2:7302  observer  -    5s ago   -     -        -
`} {
		if got := run(t, "", command, "--addr", node); got.exit != 0 || !strings.HasSuffix(got.out, want) {
			t.Errorf("%s: exit %d, errors %q, output:\n%s", command, got.exit, got.log, got.out)
		}
	}
}

func TestStatusMembersAndTop_ShowTheSameNamesAndRoles(t *testing.T) {
	for want, list := range map[string][]string{
		"n1=leader n2=voter n3=voter n4=standby app1=observer app2=observer": {departed, observer, standby, lost, voter, leader},
		"n1=leader n2=voter n5=learner":                                      {leader, learner, voter},
	} {
		node := mustServe(t, &fake{reply: done}, withStatus(members(list...)))
		for _, command := range []string{"status", "members", "top -n 1"} {
			got := run(t, "", append(strings.Fields(command), "--addr", node)...)
			table, _, _ := strings.Cut(got.out[strings.Index(got.out, "\nNAME ")+1:], "\n\n")
			header, rows, _ := strings.Cut(table, "\n")
			var roles []string
			for row := range strings.Lines(rows) {
				roles = append(roles, strings.Fields(row)[0]+"="+strings.Fields(row[strings.Index(header, "ROLE"):])[0])
			}
			if strings.Join(roles, " ") != want || strings.Contains(got.out, "follower") {
				t.Errorf("%s shows %s, want %s:\n%s", command, roles, want, got.out)
			}
		}
	}
}

func TestStatus_RoleOfTheNodeItself(t *testing.T) {
	for own, want := range map[string]string{
		`"id":"1","role":"leader"`: "leader", `"id":"2","role":"follower"`: "voter", `"id":"2","role":"candidate"`: "voter (candidate)",
		`"id":"6","role":"follower"`: "observer", `"id":"9","role":"forming"`: "forming", `"id":"9","role":"follower"`: "not a member",
	} {
		node := mustServe(t, &fake{reply: done}, withStatus(strings.Replace(members(leader, voter, observer), `"id":"1"`, own, 1)))
		if got := run(t, "", "status", "--addr", node); !strings.Contains(got.out, ", "+want+" in term 0\n") {
			t.Errorf("%s: want the role %s: %+v", own, want, got)
		}
	}
}

func TestMembers_Backups(t *testing.T) {
	scheduled := strings.Replace(lost, "{", `{"backups":true,`, 1)
	status := strings.Replace(members(leader, voter, scheduled), "{", `{"backups":{"last":"2026-12-21T14:00:03Z","error":"no member makes backups"},`, 1)
	node := mustServe(t, &fake{reply: done}, withStatus(status))
	const line = "\nbackups  newest backup as of 2026-12-21T14:00:03Z; no member makes backups\n"
	const table = `
NAME  ID  ADDRESS        ROLE    LAG  CONTACT    VERSION  BACKUP SCHEDULE
n1    1   10.0.0.1:7302  leader  0    now        v1.2.0   no
n2    2   10.0.0.2:7302  voter   2    now        v1.2.0   no
n3    3   10.0.0.3:7302  voter   -    1m30s ago  -        yes
`
	for command, want := range map[string]string{"members": table + line, "status": line} {
		if got := run(t, "", command, "--addr", node); got.exit != 0 || !strings.Contains(got.out, "\nwarning  no member makes backups\n") || !strings.Contains(got.out, want) {
			t.Errorf("%s: exit %d, errors %q, output:\n%s", command, got.exit, got.log, got.out)
		}
	}
}

func TestMembers_Wait(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		ailing := strings.Replace(third, "{", `{"not_ready":"its disk is full",`, 1)
		successor := strings.Replace(standby, `"n4"`, `"n3"`, 1)
		owed := strings.Replace(standby, "{", `{"vote_due":true,`, 1)
		returned := strings.Replace(standby, "{", `{"was_removed":true,`, 1)
		starting := strings.Replace(observer, "{", `{"not_ready":"it is catching up",`, 1)
		for _, tt := range []struct {
			members    []string
			conditions string
			lacking    string
		}{
			{[]string{leader, voter, third}, "healthy", ""},
			{[]string{leader}, "healthy,n1=leader,n1=voter", ""},
			{[]string{leader, voter, third, standby}, "healthy,n4=standby", ""},
			{[]string{leader, voter, third, standby}, "n4=voter", "n4 is not a voter yet, but a standby"},
			{[]string{leader, voter, lost, standby}, "n4=voter", "n4 is not a voter yet, but a standby"},
			{[]string{leader, voter, lost}, "n3=voter", "n3 does not answer"},
			{[]string{leader, voter, lost, successor}, "n3=voter", "n3 does not answer"},
			{[]string{leader, voter, third, owed}, "healthy", "n4 is about to get a vote"},
			{[]string{leader, voter, third, returned}, "n4=voter", "n4 is not a voter, but a standby: it was removed before, so it votes only while no other member can"},
			{[]string{leader, voter, third, standby}, "n4=leader", "n4 is not a leader yet, but a standby"},
			{[]string{leader, voter, third, learner}, "healthy", "n5 is catching up"},
			{[]string{leader, voter, third, standby, learner}, "healthy", "n5 is catching up"},
			{[]string{leader, voter, third, standby, learner}, "n4=standby", ""},
			{[]string{leader, voter, standby}, "healthy", "n4 is catching up"},
			{[]string{leader, voter, lost}, "10.0.0.2:7302=voter,healthy", "n3 does not answer"},
			{[]string{leader, voter, third}, "n7=voter", `there is no member "n7", only n1, n2, n3`},
			{[]string{voter, third}, "n2=leader", "n2 is not a leader yet, but a voter"},
			{[]string{leader, voter, ailing}, "healthy", "n3 cannot serve: its disk is full"},
			{[]string{leader, voter, ailing}, "n3=voter", "n3 cannot serve: its disk is full"},
			{[]string{leader, voter, ailing}, "n2=voter", ""},
			{[]string{leader, voter, third, standby, observer, departed}, "healthy,n4=standby,app1=observer", ""},
			{[]string{leader, starting}, "healthy", ""},
			{[]string{leader, starting}, "app1=observer", "app1 cannot serve: it is catching up"},
			{[]string{leader, departed}, "app2=observer", "app2 does not answer"},
			{[]string{leader, observer}, "app1=voter", "app1 is not a voter yet, but an observer"},
			{[]string{leader, voter}, "n2=observer", "n2 is not an observer yet, but a voter"},
			{nil, "healthy", "the cluster has not formed yet"},
		} {
			node := mustServe(t, &fake{reply: done}, withStatus(members(tt.members...)))
			got := run(t, "", "members", "--wait", tt.conditions, "--timeout", "250ms", "--addr", node)
			if tt.lacking == "" && got.exit != 0 || tt.lacking != "" && (got.exit != 4 || got.log != tt.lacking+"\n" || got.out != "") {
				t.Errorf("%s: exit %d, errors %q, output:\n%s\nwant %q", tt.conditions, got.exit, got.log, got.out, tt.lacking)
			}
		}
		for _, condition := range []string{"n4", "n4=boss", "well", ""} {
			if got := run(t, "", "members", "--wait="+condition+",healthy", "--addr", nobody(t)); got.exit != 2 {
				t.Errorf("--wait %q: exit %d, errors %q", condition, got.exit, got.log)
			}
		}
	})
}

// A node that starts while the command waits.
func TestMembers_Wait_UntilItIsTrue(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var asked atomic.Int64
		node := mustServe(t, &fake{reply: done}, func(c *respapi.Config) {
			c.Status = func(context.Context) any {
				if asked.Add(1) < 4 {
					return json.RawMessage(members(leader, voter, lost))
				}
				return json.RawMessage(members(leader, voter, third))
			}
		})
		if got := run(t, "", "members", "--wait", "healthy", "--addr", nobody(t)+","+node); got.exit != 0 || !strings.HasPrefix(got.out, "3 of 3 voters answer") {
			t.Errorf("exit %d, errors %q, output:\n%s", got.exit, got.log, got.out)
		}
	})
}

// A new member whose name is not known yet.
func TestMembers_Remove_ByANameThatComesLater(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		const nameless = `{"id":"3","name":"10.0.0.3:7302","peer":"10.0.0.3:7302","voter":true,"reached":false,"error":"timeout"}`
		var asked atomic.Int64
		node := mustServe(t, &fake{reply: done}, func(c *respapi.Config) {
			c.Status = func(context.Context) any {
				if asked.Add(1) < 3 {
					return json.RawMessage(members(leader, voter, nameless))
				}
				return json.RawMessage(members(leader, voter, third))
			}
			c.RemoveMember = func(context.Context, string) error { return nil }
		})
		if got := run(t, "", "members", "remove", "n3", "--addr", node); got.exit != 0 || got.out != "n3 was removed\n" {
			t.Errorf("exit %d, errors %q, output:\n%s", got.exit, got.log, got.out)
		}
	})
}

func TestMembers_Change(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		var removed, led string
		answers := map[string]error{
			"1": quorate.Errorf(quorate.CodeInvalid, "the last voter cannot be removed"),
			"3": quorate.Errorf(quorate.CodeUnavailable, "n5 is catching up; nothing was removed"),
			"4": &quorate.Error{Code: quorate.CodeUnavailable, OutcomeUnknown: true, Message: "the leader was lost"},
		}
		node := mustServe(t, &fake{reply: done}, withStatus(members(leader, voter, third, standby)), func(c *respapi.Config) {
			c.RemoveMember = func(_ context.Context, member string) error { removed = member; return answers[member] }
			c.MakeLeader = func(_ context.Context, member string) error { led = member; return nil }
			before := c.Status
			c.Status = func(ctx context.Context) any {
				if removed+led == "2" {
					return json.RawMessage(`{"id":"1","leader":"2","members":[` + leader + `]}`)
				}
				return before(ctx)
			}
		})
		for _, tt := range []struct {
			args     []string
			exit     int
			out, log string
		}{
			{[]string{"remove", "n2"}, 0, "n2 was removed\n", ""},
			{[]string{"remove", "10.0.0.2:7302", "-o", "json"}, 0, "", ""},
			{[]string{"make-leader", "2"}, 0, "n2 is the leader\n", ""},
			{[]string{"remove", "n1"}, 1, "", "the last voter cannot be removed\n"},
			{[]string{"remove", "n3", "--timeout", "300ms"}, 4, "", "n5 is catching up; nothing was removed\n"},
			{[]string{"remove", "n4", "--timeout", "300ms", "-o", "json"}, 4, "", `{"error":"the leader was lost","code":"unavailable","outcome":"unknown"}` + "\n"},
			{[]string{"remove", "n9"}, 3, "", `there is no member "n9", only n1, n2, n3, n4` + "\n"},
			{[]string{"remove"}, 2, "", ""},
			{[]string{"remove", "n1", "n2"}, 2, "", ""},
		} {
			removed, led = "", ""
			got := run(t, "", append([]string{"members", "--addr", node}, tt.args...)...)
			if got.exit != tt.exit || got.out != tt.out || tt.log != "" && got.log != tt.log {
				t.Errorf("%s: exit %d, output %q, errors %q", tt.args, got.exit, got.out, got.log)
			}
			if tt.exit == 0 && removed+led != "2" {
				t.Errorf("%s: removed %q, made %q the leader", tt.args, removed, led)
			}
		}
		without := mustServe(t, &fake{reply: done}, withStatus(members(leader, voter)))
		if got := run(t, "", "members", "remove", "n2", "--addr", without); got.exit != 1 || !strings.Contains(got.log, "cannot change the members") {
			t.Errorf("exit %d, errors %q", got.exit, got.log)
		}
	})
}
