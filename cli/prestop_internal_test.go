package cli

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/node"
)

// statusOfFirst returns the status of the first of some members. A member is + if it serves, ~ if it cannot, - if it
// does not answer, s or x if it is a standby that answers or does not, and o if it is an observer. It is * if it serves and
// is stopping, and # if it cannot serve and is stopping.
func statusOfFirst(members string) node.Status {
	status := node.Status{ID: "a"}
	for i, c := range members {
		name := string(rune('a' + i))
		m := node.Member{ID: name, Name: name, Voter: !strings.ContainsRune("sxo", c), Reached: c != '-' && c != 'x'}
		m.NeverVote = c == 'o'
		m.Stopping = c == '*' || c == '#'
		if c == '~' || c == '#' {
			m.NotReady = "it is catching up"
		}
		status.Members = append(status.Members, m)
	}
	return status
}

// scriptedNode returns the members as statusOfFirst takes them, "?" if the node does not answer, or "!" if it is gone.
type scriptedNode func() string

func (s scriptedNode) readStatus(context.Context) (node.Status, error) {
	switch members := s(); members {
	case "?":
		return node.Status{}, errors.New("no answer")
	case "!":
		return node.Status{}, nodeGoneError{errors.New("refused")}
	default:
		return statusOfFirst(members), nil
	}
}

func (scriptedNode) markStopping(context.Context, []string) error { return nil }

func TestAwaitSpare(t *testing.T) {
	const change, timeout = 10 * time.Second, 2 * time.Minute
	for _, c := range []struct {
		name, before, after string // members before and after change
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
		{name: "all are stopping", before: "**-", after: "**-", waits: allStoppingMin},
		{name: "all are stopping, and an observer and a standby stay", before: "**-os", after: "**-os", waits: allStoppingMin},
		{name: "all of five are stopping, and one ails", before: "**#*-", after: "**#*-", waits: allStoppingMin},
		{name: "the last hook begins later", before: "*+-", after: "**-", waits: change + allStoppingMin},
		{name: "the other hook ends first", before: "**-", after: "#--", waits: allStoppingMin},
		{name: "a mark expires", before: "**-", after: "*+-", waits: timeout, fails: "c does not answer"},
		{name: "one of five stays", before: "***+-", after: "***+-", waits: timeout, fails: "e does not answer"},
		{name: "a voter that ails stays", before: "**~", after: "**~", waits: timeout, fails: "c cannot serve"},
		{name: "the missing voter returns and stays", before: "**-", after: "**~", waits: timeout, fails: "c cannot serve"},
		{name: "the voter that stays is slow to answer", before: "*+-", after: "*--", waits: timeout, fails: "b does not answer and c"},
		{name: "the node no longer answers", before: "**-", after: "?", waits: timeout, fails: "no answer"},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			_, err := awaitSpare(t.Context(), timeout, scriptedNode(func() string {
				if time.Since(began) >= change {
					return c.after
				}
				return c.before
			}))
			if time.Since(began) != c.waits || (err == nil) != (c.fails == "") || err != nil && !strings.Contains(err.Error(), c.fails) {
				t.Errorf("%s: ends after %v with %v, want %v and %q", c.name, time.Since(began), err, c.waits, c.fails)
			}
		})
	}
}

func TestAwaitSpare_AVoterThatStaysRestartsTheTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const expired, renewed = 20 * time.Second, 25 * time.Second
		began := time.Now()
		_, err := awaitSpare(t.Context(), time.Hour, scriptedNode(func() string {
			if since := time.Since(began); since >= expired && since < renewed {
				return "*+-"
			}
			return "**-"
		}))
		if want := renewed + allStoppingMin; err != nil || time.Since(began) != want {
			t.Errorf("ends after %v with %v, want %v", time.Since(began), err, want)
		}
	})
}

// In an update or a drain, one hook runs. The last voter is down. The others are silent at random and for any time. Once they also
// have the mark of a hook that was killed, which lasts 10 s. They then answer at least once within 30 s.
func TestAwaitSpare_OneHookNeverStopsASecondVoter(t *testing.T) {
	const timeout = 5 * time.Minute
	for seed := range uint64(200) {
		synctest.Test(t, func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			others := 1 + 2*random.IntN(3)
			silence := random.Float64()
			killed := time.Now().Add(time.Duration(random.IntN(400)) * time.Second)
			reason, err := awaitSpare(t.Context(), timeout, scriptedNode(func() string {
				members := "*"
				for range others {
					switch since := time.Since(killed); {
					case since >= 0 && since < 10*time.Second:
						members += "*"
					case since != 29*time.Second && random.Float64() < silence:
						members += "-"
					default:
						members += "+"
					}
				}
				return members + "-"
			}))
			if err == nil {
				t.Errorf("seed %d: the node may stop: %s", seed, reason)
			}
		})
	}
}
