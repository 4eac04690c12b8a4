package redis_test

import (
	"strings"
	"testing"
	"time"
)

// Redis takes a time at its word, also one that package kv refuses as being in another unit.
func TestExpiry_InAnotherUnit(t *testing.T) {
	o := newOurs(t)
	o.on.Now = time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	const gone, latest = -2, 9223372036854
	for command, want := range map[string]int64{
		"PEXPIREAT k 1830000000": gone, "EXPIREAT k 1830000": gone, "SET k v PXAT 1830000000": gone, "GETEX k PXAT 1830000000": gone,
		"EXPIREAT k 1830000000000": latest, "SET k v PXAT 1830000000000000000": latest, "PEXPIREAT k 1830000000000": 1830000000000,
	} {
		o.do("SET", "k", "v")
		reply := o.do(strings.Fields(command)...)
		if got := o.do("PEXPIRETIME", "k").Int(); reply.IsError() || got != want {
			t.Errorf("%s: %s, and the expiry is %d; want %d", command, shown(reply), got, want)
		}
	}
}
