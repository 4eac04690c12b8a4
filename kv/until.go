package kv

import (
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/text/notation"
)

// checkUnit refuses an expiry that is obviously not in milliseconds. In seconds it would delete the key, and in a
// smaller unit the key would never expire. It is no part of Validate, which also runs in the replay of an old log.
func checkUnit(tx *quorate.Tx, until int64) error {
	var unit string
	switch notation.EpochUnit(until) {
	case time.Second:
		unit = "seconds"
	case time.Microsecond:
		unit = "microseconds"
	case time.Nanosecond:
		unit = "nanoseconds"
	default:
		return nil
	}
	// Stored(v0.1.0): that release has accepted such an expiry.
	if _, at := bridge.StateOf(tx); at.Replay {
		return nil
	}
	err := quorate.Errorf(quorate.CodeInvalid, "until %d looks like %s since 1970: it must be in milliseconds", until, unit)
	err.Field = "until"
	return err
}
