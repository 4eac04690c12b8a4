package cli

import (
	"errors"
	"io"
	"strings"
	"testing"
	"testing/synctest"
)

const twoRows = `{"table":"t","key":1,"row":1}` + "\n" + `{"table":"t","key":2,"row":2}` + "\n"

// A proxy may end a response at any byte, as if it were whole.
func TestCopyList_CutAnywhere_Fails(t *testing.T) {
	const whole = twoRows + `{"end":{"rows":2}}` + "\n"
	for cut := range len(whole) + 1 {
		var out strings.Builder
		err := copyList(&out, io.NopCloser(strings.NewReader(whole[:cut])), jsonLines)
		printed, marked := strings.CutSuffix(out.String(), "error: this list is incomplete\n")
		hasWholeRows := strings.HasPrefix(twoRows, printed) && (printed == "" || strings.HasSuffix(printed, "\n"))
		if isCut := cut < len(whole); (err != nil) != isCut || marked != isCut || !hasWholeRows || !isCut && printed != twoRows {
			t.Errorf("after %d bytes: %v, and the output\n%s", cut, err, &out)
		}
	}
}

func TestCopyList_NamesTheCause(t *testing.T) {
	for last, want := range map[string]string{
		`error: {"error":"the node is stopping","code":"unavailable"}`: "after 2 lines: the node is stopping",
		`{"end":{"rows":3}}`:       "incomplete",
		`<html>Bad Gateway</html>`: "incomplete",
	} {
		if err := copyList(io.Discard, io.NopCloser(strings.NewReader(twoRows+last+"\n")), jsonLines); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", last, err, want)
		}
	}
}

func TestCopyList_SilentNode_Fails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		response, _ := io.Pipe()
		if err := copyList(io.Discard, response, jsonLines); err == nil || !strings.Contains(err.Error(), "has sent nothing") {
			t.Errorf("got %v", err)
		}
	})
}

func TestCopyList_FullDisk_Fails(t *testing.T) {
	reader, full := io.Pipe()
	reader.CloseWithError(errors.New("no space left"))
	if err := copyList(full, io.NopCloser(strings.NewReader(twoRows+`{"end":{"rows":2}}`+"\n")), jsonLines); err == nil || !strings.Contains(err.Error(), "no space left") {
		t.Errorf("got %v", err)
	}
}
