package quoratetest_test

import (
	"math/big"
	"net"
	"net/netip"
	"time"

	"github.com/quorate/quorate"
)

// everyKind has each class of types, and each kind of field. The files testdata/kinds-* describe it, so it never changes.
type everyKind struct {
	kindsKey
	Ratio  *float32
	Token  []byte
	IP     net.IP
	Any    quorate.Value
	Pair   [2]float64
	Limits map[time.Month][]big.Int
	Secret string `json:"-" quorate:"store"`
}

type kindsKey struct {
	Timeout time.Duration
	Addr    netip.Addr
	At      time.Time
	ID      [4]byte
	Count   uint16 `json:"n"`
	On      bool
}

func (k everyKind) Apply(*quorate.Tx) (*everyKind, error) { return &k, nil }

var (
	kindsTable = quorate.NewTable[kindsKey, everyKind]("kinds")
	kindsIndex = quorate.NewIndex(kindsTable, "by_timeout", func(k kindsKey, _ everyKind) (time.Duration, bool) { return k.Timeout, true })
	kinds      = quorate.Define("kinds", kindsTable, kindsIndex, quorate.Write[everyKind]("ECHO", ""))
)
