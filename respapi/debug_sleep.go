//go:build quoratedebug

package respapi

import (
	"math"
	"strconv"
	"time"

	"github.com/quorate/quorate/internal/base/backoff"
)

const debugBuild = true

// debugged answers DEBUG SLEEP <seconds>: the connection is blocked for that time.
func (c *conn) debugged(args [][]byte) bool {
	if len(args) != 3 || !isWord(args[1], "SLEEP") {
		return false
	}
	seconds, err := strconv.ParseFloat(string(args[2]), 64)
	if err != nil || math.IsNaN(seconds) || seconds < 0 || seconds > timeoutMax.Seconds() {
		return false
	}
	backoff.Sleep(c.server.base, time.Duration(seconds*float64(time.Second)))
	c.replyOK()
	return true
}
