package failure

import "testing"

func TestFailure_Error_JoinsAList(t *testing.T) {
	if got := New("choose one:\n  a, old\n  b, new\nor none").Error(); got != "choose one: a, old; b, new; or none" {
		t.Errorf("the line is %q", got)
	}
}
