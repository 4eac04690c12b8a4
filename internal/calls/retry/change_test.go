package retry_test

import (
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
)

func TestChange(t *testing.T) {
	busy, lost := quorate.Errorf(quorate.CodeUnavailable, "busy"), retry.Unknown("lost")
	refused := quorate.Errorf(quorate.CodeInvalid, "refused")
	for _, tt := range []struct {
		answers []error
		made    int // attempts
		code    quorate.Code
		unknown bool
	}{
		{[]error{nil, busy}, 1, "", false},
		{[]error{busy, lost, nil}, 3, "", false},
		{[]error{busy, busy}, 2, quorate.CodeUnavailable, false},
		{[]error{lost}, 1, quorate.CodeUnavailable, true},
		{[]error{busy, lost, busy, busy}, 4, quorate.CodeUnavailable, true},
		{[]error{busy, refused, nil}, 2, quorate.CodeInvalid, false},
		{[]error{lost, refused, nil}, 2, quorate.CodeInvalid, true},
	} {
		made := 0
		err := retry.Change(func() error {
			made++
			return tt.answers[made-1]
		}, func() bool { return made < len(tt.answers) })
		if made != tt.made || (err == nil) != (tt.code == "") || err != nil && quorate.CodeOf(err) != tt.code || quorate.OutcomeUnknown(err) != tt.unknown {
			t.Errorf("%v: %v after %d attempts, outcome unknown: %v", tt.answers, err, made, quorate.OutcomeUnknown(err))
		}
	}
}
