package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/node"
)

func TestDescribeLoss(t *testing.T) {
	complete := time.Date(2026, 12, 21, 14, 3, 52, 126e6, time.FixedZone("", -3600))
	for _, tt := range []struct {
		found node.Recovery
		want  string
	}{
		{node.Recovery{Complete: complete, Led: true}, "If the lost members stopped then, 0 acknowledged writes are lost"},
		{node.Recovery{Complete: complete, Contact: complete.Add(11 * time.Millisecond), AtRisk: 141}, "If the lost members stopped then, 0 to about 141 acknowledged writes are lost"},
		{node.Recovery{Complete: complete}, "cannot be determined after a restart"},
		{node.Recovery{Complete: complete, Contact: complete.Add(-time.Millisecond)}, "has heard from no leader since"},
		{node.Recovery{LostCannotCommit: true, Led: true}, "they have acknowledged nothing on their own"},
		{node.Recovery{}, "is unknown"},
	} {
		got := describeLoss(tt.found)
		if !strings.Contains(got, tt.want) || !tt.found.Complete.IsZero() && !strings.Contains(got, "2026-12-21T15:03:52.126Z") {
			t.Errorf("%+v: %s", tt.found, got)
		}
	}
}

func TestPrintRecovery_UnresolvedMember_IsNotCalledLost(t *testing.T) {
	var out strings.Builder
	found := node.Recovery{Members: []node.Survivor{{Name: "n2", Lost: true, Failure: node.FailureUnresolved, Error: "lookup n2: no such host"}}}
	if err := printRecovery(&out, found, false); err != nil || strings.Contains(out.String(), "lost: ") || !strings.Contains(out.String(), "may still be running") {
		t.Errorf("%v:\n%s", err, &out)
	}
}

func TestLostList_HasIDsForNamesThatCannotBePasted(t *testing.T) {
	found := node.Recovery{Members: []node.Survivor{
		{ID: "1", Name: "left"}, {ID: "2", Name: "n2", Lost: true}, {ID: "3", Name: "a,b", Lost: true}, {ID: "4", Name: "a\x1b", Lost: true},
	}}
	if got := strings.Join(lostList(found), ","); got != "n2,3,4" {
		t.Errorf("--lost is %q", got)
	}
}

func TestTypedLogin_RepeatsTheFlags(t *testing.T) {
	p := newProgram(programService, "quorate", nil, nil, nil)
	flags := p.recoverCommand().Flags()
	if err := flags.Parse([]string{"--secret-file", "my secret", "--lost=a", "--timeout=1m", "--addr=[::1]:1"}); err != nil {
		t.Fatal(err)
	}
	if got := p.TypedAddrs("[::1]:1") + p.typedLogin(flags); got != ` --addr "[::1]:1" --secret-file "my secret" --timeout 1m0s` {
		t.Errorf("the flags are %q", got)
	}
}

func TestPrintRecovery_SaysWhereVotersJoin(t *testing.T) {
	for _, tt := range []struct{ observer, offline bool }{{false, false}, {true, false}, {false, true}} {
		var out strings.Builder
		found := node.Recovery{Newest: "app", Members: []node.Survivor{{Name: "app", Peer: "app:7302", Observer: tt.observer}, {Name: "n1", Lost: true}}}
		err := printRecovery(&out, found, tt.offline)
		if err != nil || !strings.Contains(out.String(), "with app:7302 in --join") || strings.Contains(out.String(), "app is an observer") != (tt.observer || tt.offline) {
			t.Errorf("%+v: got %v:\n%s", tt, err, out.String())
		}
	}
}

func TestPrintRecovery_NamesWhatItStops(t *testing.T) {
	found := node.Recovery{Newest: "n3", Stops: []string{"n1 at a:7302"}, Members: []node.Survivor{
		{Name: "n1", Failure: node.FailureRejected, Error: "it requires TLS"}, {Name: "n2", Lost: true}, {Name: "n3"},
	}}
	for _, offline := range []bool{false, true} {
		var out strings.Builder
		err := printRecovery(&out, found, offline)
		for _, want := range []string{"stops these running nodes", "\n  n1 at a:7302\n", "even if they serve: n2.", "The number of lost writes"} {
			if err != nil || !strings.Contains(out.String(), want) {
				t.Errorf("want %q, got %v:\n%s", want, err, &out)
			}
		}
	}
}
