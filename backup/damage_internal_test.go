package backup

import (
	"slices"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

func hour(n int) time.Time { return time.Date(2026, 12, 1, n, 0, 0, 0, time.UTC) }

// hourly returns a history with a backup and the log before it for each of the hours 1 to 5.
func hourly() *history {
	h := &history{established: true, record: new(record)}
	for n := 1; n <= 5; n++ {
		index := uint64(10 * n)
		h.backups = append(h.backups, storedBackup{BackupInfo: node.BackupInfo{Index: index, MadeAt: hour(n)}, name: backupName{"kv", index, hour(n)}})
		h.add(segment{"kv", index - 9, index, "ab"}, 0)
	}
	return h
}

// keptFrom returns the hour of the oldest backup that a retention period of 0 keeps. It checks that only this backup and
// the newest one stay, with the whole log between them.
func keptFrom(t *testing.T, h *history) int {
	t.Helper()
	expired := slices.Concat((&catalog{histories: []*history{h}}).expired(h, hour(6))...)
	oldest := slices.IndexFunc(h.backups, func(b storedBackup) bool { return !slices.Contains(expired, b.name.String()) })
	for i := range h.backups {
		if slices.Contains(expired, h.backups[i].name.String()) == (i == oldest || i == len(h.backups)-1) ||
			slices.Contains(expired, h.segments[i].String()) == (i > oldest) {
			t.Fatalf("%v have expired", expired)
		}
	}
	return oldest + 1
}

func TestHolds(t *testing.T) {
	const week = 7 * 24
	soundAt := hour(2).Add(time.Minute)
	member := func(i node.Integrity) []node.Member {
		return []node.Member{{ID: "2", Name: "n2", Reached: true, Integrity: i}}
	}
	damaged := func(kind string, soundAt time.Time) []node.Member {
		return member(node.Integrity{Damage: &node.Damage{Kind: kind, Found: hour(6), SoundAt: soundAt}})
	}
	repaired := func(kind string) []node.Member {
		return member(node.Integrity{Repairs: []node.Repair{{Damage: node.Damage{Kind: kind, SoundAt: soundAt}, Method: "refilled", At: hour(7)}}})
	}
	compared := func(members []node.Member, odd ...string) []node.Member {
		c := &node.Comparison{Began: hour(5), Members: []string{"n2"}, Differences: []node.Difference{{Table: "kv", Members: odd}}}
		return append(members, node.Member{ID: "1", Name: "n1", Reached: true, Integrity: node.Integrity{Comparison: c}})
	}
	down, unaware := []node.Member{{ID: "2", Name: "n2"}}, member(node.Integrity{SoundAt: soundAt})
	type step struct {
		hour     int
		members  []node.Member
		keptFrom int
	}
	for name, steps := range map[string][]step{
		"no damage":          {{6, unaware, 5}, {7, down, 5}},
		"damage to the log":  {{6, damaged("log-file", soundAt), 5}, {8, repaired("log-file"), 5}},
		"repaired unseen":    {{8, repaired("state-file"), 2}, {9, down, 2}, {7 + week, down, 2}, {8 + week, repaired("state-file"), 5}},
		"never sound":        {{6, damaged("state-file", time.Time{}), 1}},
		"not repaired":       {{6, damaged("contents", soundAt), 2}, {7, damaged("contents", soundAt), 2}, {9 * week, damaged("contents", soundAt), 2}},
		"stopped, replaced":  {{6, damaged("contents", soundAt), 2}, {7, down, 2}, {2 * week, down, 2}, {3 * week, nil, 2}, {4 * week, nil, 2}, {4*week + 1, nil, 5}},
		"suspicion ends":     {{6, damaged("suspected", soundAt), 2}, {7, unaware, 2}, {8 + week, unaware, 5}},
		"outvoted":           {{6, compared(unaware, "n2"), 2}, {7, compared(down, "n2"), 2}, {2 * week, down, 2}},
		"outvoted and down":  {{6, compared(down, "n2"), 1}},
		"no majority agrees": {{6, compared(unaware), 2}},
	} {
		h := hourly()
		for _, s := range steps {
			h.record.noteDamage(node.Status{Members: s.members}, hour(s.hour))
			h.record.releaseHolds(hour(s.hour))
			text, err := h.record.encode() // as for another member on duty
			if err == nil {
				h.record, err = decodeRecord(text)
			}
			if err != nil {
				t.Fatal(err)
			}
			if got := keptFrom(t, h); got != s.keptFrom {
				t.Errorf("%s: at hour %d the oldest backup is from hour %d, want %d", name, s.hour, got, s.keptFrom)
			}
		}
	}
}

func TestHolds_WrongContentsCauseOneBackup(t *testing.T) {
	for kind, want := range map[string]bool{"contents": true, "state-file": false} {
		// The clock of the repaired member is a day ahead.
		repair := node.Repair{Damage: node.Damage{Kind: kind}, At: hour(30)}
		status := node.Status{Members: []node.Member{{ID: "2", Reached: true, Integrity: node.Integrity{Repairs: []node.Repair{repair}}}}}
		h := hourly()
		h.record.noteDamage(status, hour(6).Add(time.Millisecond))
		if got := h.record.distrusts(h.newest(), hour(6).Add(time.Millisecond)); got != want {
			t.Errorf("after a repair of the kind %s, a backup is due: %v", kind, got)
		}
		h.record.noteDamage(status, hour(7))
		if h.record.distrusts(storedBackup{name: backupName{made: hour(6)}}, hour(7)) {
			t.Errorf("after a repair of the kind %s, a second backup is due", kind)
		}
	}
}

func TestIsOnDuty_SoundMemberStandsIn(t *testing.T) {
	for _, tt := range []struct {
		damaged []string
		want    string
	}{{nil, "2"}, {[]string{"2"}, "3"}, {[]string{"3"}, "2"}, {[]string{"2", "3"}, "2"}} {
		members := []node.Member{{ID: "1", Reached: true}, {ID: "2", Reached: true, Backups: true}, {ID: "3", Reached: true, Backups: true}}
		for i := range members {
			if slices.Contains(tt.damaged, members[i].ID) {
				members[i].Integrity.Damage = &node.Damage{Kind: "state-file"}
			}
		}
		for _, m := range members[1:] {
			status := node.Status{ID: m.ID, Role: node.Follower, Leader: "1", Members: members, Integrity: m.Integrity}
			if got := isOnDuty(status, false); got != (m.ID == tt.want) {
				t.Errorf("with damage on %v, member %s is on duty: %v", tt.damaged, m.ID, got)
			}
		}
	}
}

func TestIsOnDuty_AnObserverIsTheLastResort(t *testing.T) {
	for want, voterAnswers := range map[string]bool{"3": true, "2": false} {
		members := []node.Member{{ID: "1", Reached: true}, {ID: "2", Reached: true, Backups: true, NeverVote: true}, {ID: "3", Reached: voterAnswers, Backups: true}}
		for _, m := range members[1:] {
			status := node.Status{ID: m.ID, Role: node.Follower, Leader: "1", Members: members}
			if got := m.Reached && isOnDuty(status, false); got != (m.ID == want) {
				t.Errorf("member %s is on duty: %v, want member %s", m.ID, got, want)
			}
		}
	}
}

func TestSuspects_OutlastTheirHold(t *testing.T) {
	for kind, want := range map[string][]bool{"contents": {false, false, true, true, false}, "state": make([]bool, 5)} {
		h := &history{record: new(record)}
		for i := 1; i <= 5; i++ {
			h.backups = append(h.backups, storedBackup{BackupInfo: node.BackupInfo{Index: uint64(i), MadeAt: hour(i)}, name: backupName{"kv", uint64(i), hour(i)}})
		}
		repair := node.Repair{Damage: node.Damage{Kind: kind, SoundAt: hour(2).Add(time.Minute)}, At: hour(5).Add(time.Millisecond)}
		h.record.noteDamage(node.Status{Members: []node.Member{{ID: "1", Reached: true, Integrity: node.Integrity{Repairs: []node.Repair{repair}}}}}, repair.At)
		h.record.Suspect = h.suspectRanges()
		h.record.releaseHolds(hour(1000))
		if got := h.suspects(); len(h.record.Holds) > 0 || !slices.Equal(got, want) {
			t.Errorf("after damage of the kind %s, the suspects are %v, and the holds %v", kind, got, h.record.Holds)
		}
	}
}
