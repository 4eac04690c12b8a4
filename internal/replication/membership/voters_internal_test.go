package membership

import (
	"testing"
	"time"
)

// rankedSeats is seatsOf for members whose ids are their ranks. A member with a successor has the last member as that.
func rankedSeats(line string) []memberState {
	seats := seatsOf(line)
	for i := range seats {
		seats[i].rank = int(seats[i].id[0])
		if seats[i].hasSuccessor {
			seats[i].successor = seats[len(seats)-1].id
		}
	}
	return seats
}

func TestMembership_Next_WithNumberOfVoters(t *testing.T) {
	never := -time.Second
	for _, tt := range []struct {
		name, members string
		wanted        int
		replaceAfter  time.Duration
		want          change
	}{
		{"further members stand by", "av bv cv ds es fs gs", 3, never, change{}},
		{"one voter stays alone", "av bs cs", 1, never, change{}},
		{"an even number stays even", "av bv cv dv es", 4, never, change{}},
		{"the standby with the lowest rank is promoted", "av bv cv fs ds es", 5, never, change{promote: "d"}},
		{"one by one", "av bv cv ds", 5, never, change{promote: "d"}},
		{"a lost voter is replaced first", "av bv cv- ds", 5, time.Second, change{remove: "c"}},

		{"the voter with the highest rank is demoted", "av ev bv cv dv", 3, never, change{demote: "e"}},
		{"an unreachable voter comes first", "av bv- cv dv ev", 3, never, change{demote: "b"}},
		{"and is not replaced", "av bv- cv dv ev fs", 3, time.Second, change{demote: "b"}},
		{"two stopped voters", "av bv cv dv- ev-", 3, never, change{demote: "e"}},
		{"a voter in excess that cannot serve blocks nothing", "av bv cv dv~ ev", 3, never, change{demote: "d"}},
		{"a remaining voter has not answered", "av bv? cv dv ev", 3, never, change{}},
		{"cannot serve", "av bv~ cv dv ev", 3, never, change{}},
		{"is damaged", "av bv! cv dv ev", 3, never, change{}},
		{"the leader comes last", "ev av bv cv dv", 3, never, change{demote: "d"}},
		{"and hands over", "ev av bv cv ds", 3, never, change{handOver: "a"}},
		{"but only if it is in excess", "bv av ev cvn- dvn-", 2, never, change{}},
		{"down to one", "av bv", 1, never, change{demote: "b"}},

		{"a successor gets the vote of its predecessor", "av bv cv-r ds es", 3, never, change{remove: "c"}},
		{"which waits while it catches up", "av bv cv-r ds el", 3, time.Hour, change{}},
		{"but not for ever", "av bv cv-r ds el", 3, time.Second, change{remove: "c"}},

		{"a stopped standby is forgotten", "av bv cv dl-", 3, time.Second, change{forget: "d"}},
		{"but not before its time", "av bv cv dl-", 3, time.Hour, change{}},

		{"a standby takes over from a voter that never votes", "av bv cvn ds", 3, never, change{promote: "d"}},
		{"which then loses its vote, and no other", "av bv cvn dv", 3, never, change{demote: "c"}},
		{"also beside the only voter", "av bvn", 1, never, change{demote: "b"}},
	} {
		seats := rankedSeats(tt.members)
		m := &Manager{config: Config{Self: seats[0].id, ElectionTimeout: time.Second, ReplaceAfter: tt.replaceAfter}}
		if got := m.nextChange(seats, tt.wanted); got != tt.want {
			t.Errorf("%s: %s: got %+v, want %+v", tt.name, tt.members, got, tt.want)
		}
	}
}

func TestMembership_Next_KeepsTheReplacementOfALeavingVoter(t *testing.T) {
	seats := rankedSeats("av bv cv dv")
	seats[1].leaving = true
	m := &Manager{config: Config{Self: "a", ElectionTimeout: time.Second}}
	if got := m.nextChange(seats, 3); got != (change{}) {
		t.Errorf("got %+v", got)
	}
}

func TestFindReplacement(t *testing.T) {
	for _, tt := range []struct {
		members string
		wanted  int
		want    string
	}{
		{"av bv cv dl es", 0, "e"}, {"av bv cv ds~ es", 3, "e"}, {"av bv cv dl", 3, "d"}, {"av bv cv dl-", 3, ""},
		{"av bv cv dl ev", 0, ""}, {"av bv cv dl ev", 3, ""}, {"av bv cv dl ev", 5, ""},
		{"av bv cv dv es", 4, "e"}, {"av bv cv dv ev fs", 4, ""}, {"av bv cs", 1, ""},
	} {
		if got, _ := findReplacement(rankedSeats(tt.members), tt.wanted); string(got.id) != tt.want {
			t.Errorf("%s with %d voters: got %q, want %q", tt.members, tt.wanted, got.id, tt.want)
		}
	}
}

func TestVotersAfterUpgrade(t *testing.T) {
	for members, want := range map[string]int{"av": 3, "av bv cv ds": 3, "av bv cv dv": 4, "av bv cv dv en": 4, "av bv cv dv es": 5, "av bv cv dv ev": 5} {
		if got := votersAfterUpgrade(seatsOf(members)); got != want {
			t.Errorf("%s: got %d, want %d", members, got, want)
		}
	}
}
