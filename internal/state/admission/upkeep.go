package admission

import (
	"encoding/binary"
	"strconv"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// This file has the sizes of the allowances for upkeep, and the parts that several limits share. Upkeep beyond an
// allowance is ordinary load.

const (
	// upkeepRate is the least allowance of each operation of a caller, in calls a second: 3,000 sessions with a TTL of 10 s.
	// Calls with the same arguments get upkeepRepeats of it, so one runaway loop does not affect the caller's other sessions.
	// The polls of one query get upkeepPolls, which is the highest rate of the Go client.
	upkeepRate    = 1000
	upkeepRepeats = 10
	upkeepPolls   = 100
	// On a full disk the allowance is one call a second for each upkeepReserveBytes of the reserve, up to 8,192.
	upkeepReserveBytes = 32 << 10
	// rewriteBytesMax is the growth of a call that only makes numbers in existing rows longer. A new row is larger.
	rewriteBytesMax = 16
	// Within upkeepWindow, upkeep that adds rows may exceed a user's quota by upkeepQuotaBytes. On a full disk, all such
	// upkeep gets one in upkeepSpaceShare bytes of the reserve. The cached replies of upkeep get as much again, and at
	// most one in upkeepRepliesShare of Config.RepliesMax.
	upkeepWindow       = time.Hour
	upkeepQuotaBytes   = 64 << 10
	upkeepSpaceShare   = 32
	upkeepRepliesShare = 8
)

// isUpkeep reports whether a call is upkeep. Its operation must be bound.
func isUpkeep(call *quorate.Call) bool { return bridge.IsUpkeep(nil, call) }

// upkeepOf returns the name under which the upkeep of a caller has a share. It is not empty even for the process itself.
func upkeepOf(call *quorate.Call) string { return bridge.CallerOf(call) + "\x00upkeep" }

// QueuedAs returns whose share of a queue some calls of one caller take. If all are upkeep, they have a separate share and
// separate turns, so they do not wait for the caller's backlog.
func QueuedAs(calls []quorate.Call) string {
	switch {
	case len(calls) == 0:
		return ""
	case bridge.AllUpkeep(nil, calls):
		return upkeepOf(&calls[0])
	}
	return bridge.CallerOf(&calls[0])
}

// takeUpkeep counts a call of upkeep, and reports whether it is within its allowance. The rate of its operation is
// upkeepRate at least.
func (b *buckets) takeUpkeep(call *quorate.Call, rate int64) bool {
	var hash xxhash.Digest
	hash.Reset()
	for _, arg := range bridge.Raw(call).Args {
		var length [binary.MaxVarintLen64]byte
		_, _ = hash.Write(binary.AppendUvarint(length[:0], uint64(len(arg)))) // a hash never fails
		_, _ = hash.Write(arg)
	}
	name, repeats := operation(call), int64(upkeepRepeats)
	if bridge.Raw(call).Polls {
		repeats = upkeepPolls
	}
	return b.take(bucket{name, max(rate, upkeepRate)}, bucket{name + "\x00" + strconv.FormatUint(hash.Sum64(), 16), repeats})
}
