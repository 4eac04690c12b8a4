package httpapi

import (
	"net/http"
	"time"

	"github.com/quorate/quorate"
)

// waitHeader has the time for which a request may wait.
const waitHeader = "Quorate-Wait"

// readWait returns how long the call of a request may wait while its operation is blocked.
func readWait(h http.Header) (time.Duration, error) {
	text, ok, err := single(h, waitHeader)
	if !ok || err != nil {
		return 0, err
	}
	wait, ok := parseDuration(text)
	if !ok || wait < 0 || wait > quorate.WaitMax {
		return 0, quorate.Errorf(quorate.CodeInvalid, "header %s is %.40q, not a duration of up to %v such as 30s", waitHeader, text, quorate.WaitMax)
	}
	return wait, nil
}
