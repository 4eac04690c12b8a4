package retry_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/calls/retry"
	"github.com/quorate/quorate/internal/core"
)

type userCommand struct{}

func (userCommand) Apply(*quorate.Tx) (bool, error) { return true, nil }

func TestCrashes_EndTheRetries(t *testing.T) {
	service := quorate.Define("crashes", quorate.Write[userCommand]("RUN", ""))
	for restarted, last := range map[bool]int{false: 2, true: 4} {
		var crashes retry.Crashes
		var newest int
		for loss := 1; loss <= last; loss++ {
			newest = loss
			probe := func() (down, answers bool) { return loss == newest, restarted && loss != newest }
			lost := &retry.Unanswered{Node: fmt.Sprint("n", loss%3), Sent: time.Now(), Broken: true, Probe: probe}
			replies := []quorate.Reply{{Err: core.WithCause(retry.Unknown("no answer"), lost)}}
			crashes.Note(service, []quorate.Call{{Name: "RUN"}}, replies)
			err := replies[0].Err
			if (quorate.CodeOf(err) == quorate.CodePanicked) != (loss == last) || !quorate.OutcomeUnknown(err) {
				t.Errorf("loss %d, restarted %v: %v", loss, restarted, err)
			}
			if loss == 4 && !strings.HasSuffix(err.Error(), "output of n0 and n1 and n2") {
				t.Errorf("the error does not name each node once: %v", err)
			}
		}
	}
}
