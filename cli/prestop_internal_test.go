package cli

import (
	"context"
	"errors"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/node"
)

// statusOfFirst returns the status of the first of some members. A member is + if it serves, ~ if it cannot, - if it
// does not answer, s or x if it is a standby that answers or does not, and o if it is an observer at the host app.
func statusOfFirst(members string) node.Status {
	status := node.Status{ID: "a"}
	for i, c := range members {
		name := string(rune('a' + i))
		m := node.Member{ID: name, Name: name, Peer: name + ":7302", Voter: c != 's' && c != 'x', Reached: c != '-' && c != 'x'}
		if c == '~' {
			m.NotReady = "it is catching up"
		}
		if c == 'o' {
			m.Voter, m.NeverVote, m.Peer = false, true, "app:7302"
		}
		status.Members = append(status.Members, m)
	}
	return status
}

func TestAwaitSpare(t *testing.T) {
	const change, timeout = 10 * time.Second, 2 * time.Minute
	for _, c := range []struct {
		name, before, after string // members before and after change; "?" if the node does not answer, "!" if it is gone
		lookup              error
		waits               time.Duration
		fails               string
	}{
		{name: "all serve", before: "+++"},
		{name: "no cluster", before: ""},
		{name: "a standby is down", before: "+++x"},
		{name: "the node is a standby", before: "s++-"},
		{name: "the node is the one that ails", before: "~++"},
		{name: "two ail, and a majority serves", before: "~~+++"},
		{name: "a voter returns", before: "++-", after: "+++", waits: change},
		{name: "an election", before: "~~~", after: "+++", waits: change},
		{name: "a voter stays down", before: "++-", after: "++-", waits: timeout, fails: "c does not answer"},
		{name: "one of five is down", before: "++++-", after: "++++-", waits: timeout, fails: "e does not answer"},
		{name: "a voter is catching up", before: "+-+", after: "+~+", waits: timeout, fails: "b cannot serve"},
		{name: "the leader commits with this ailing node", before: "~+-", after: "~+-", waits: timeout, fails: "c does not answer"},
		{name: "the majority is lost", before: "++-", after: "~--", waits: change - prestopInterval + outageMin},
		{name: "the node does not answer", before: "?", after: "?", waits: timeout, fails: "no answer"},
		{name: "the node answers again", before: "?", after: "+++", waits: change},
		{name: "the node is gone", before: "!", after: "!", waits: outageMin},
		{name: "errors do not count as an outage", before: "?", after: "~~~", waits: change - prestopInterval + outageMin},
		{name: "uninstalled", before: "++-", lookup: &net.DNSError{IsNotFound: true}},
		{name: "uninstalled, while an observer stays", before: "++-o", lookup: &net.DNSError{IsNotFound: true}},
		{name: "DNS fails", before: "++-", after: "+++", lookup: &net.DNSError{IsTimeout: true}, waits: change},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			readStatus := func(context.Context) (node.Status, error) {
				members := c.before
				if time.Since(began) >= change {
					members = c.after
				}
				if members == "?" {
					return node.Status{}, errors.New("no answer")
				}
				if members == "!" {
					return node.Status{}, nodeGoneError{errors.New("refused")}
				}
				return statusOfFirst(members), nil
			}
			lookup := func(_ context.Context, host string) ([]string, error) {
				if host == "app" {
					return []string{"10.0.1.1"}, nil
				}
				if host == "c" { // a pod that is down has no name
					return nil, &net.DNSError{IsNotFound: true}
				}
				return nil, c.lookup
			}
			_, err := awaitSpare(t.Context(), timeout, readStatus, lookup)
			if time.Since(began) != c.waits || (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%s: ends after %v with %v, want %v and %q", c.name, time.Since(began), err, c.waits, c.fails)
			}
		})
	}
}
