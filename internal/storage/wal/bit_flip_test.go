package wal_test

import (
	"bytes"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/storage/wal"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// flips calls try with one bit flipped in each byte of each file, and logs how often try returned each
// outcome. The small size takes a sample of the bytes, and the soak size flips each bit.
func flips(t *testing.T, m image, try func(t *testing.T, changed image, where string) (outcome string)) {
	for _, name := range m.names("") {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			changed, counts := m.clone(), make(map[string]int)
			pick := rand.New(rand.NewPCG(seeds.First(t), uint64(len(name))))
			for i := 0; i < len(changed[name]); i += testkit.Size(23, 1) {
				chosen := pick.IntN(8)
				for bit := range 8 {
					if !testkit.Soaking() && bit != chosen {
						continue
					}
					changed[name][i] ^= 1 << bit
					counts[try(t, changed, fmt.Sprintf("%s byte %d bit %d", name, i, bit))]++
					changed[name][i] ^= 1 << bit
				}
			}
			t.Logf("%d bytes: %v", len(changed[name]), counts)
		})
	}
}

// openFlipped opens a damaged log. It returns nil if the damage was detected.
func openFlipped(t *testing.T, changed image, where string) (l *wal.Log, logged *bytes.Buffer) {
	t.Helper()
	logged = &bytes.Buffer{}
	o := small(changed.fs(t))
	o.Log = slog.New(slog.NewTextHandler(logged, nil))
	l, err := wal.Open(o)
	if err != nil && !errors.Is(err, wal.ErrCorrupt) {
		t.Fatalf("%s: %v is not ErrCorrupt", where, err)
	}
	return l, logged
}

func TestOpen_FlippedBitAfterClose(t *testing.T) {
	testkit.Sequential(t)
	_, want, _, closed := build(t)
	flips(t, closed, func(t *testing.T, changed image, where string) string {
		l, _ := openFlipped(t, changed, where)
		if l == nil {
			return "detected"
		}
		if d := mustRead(t, l).difference(want); d != "" {
			t.Fatalf("%s: the log opens, but has %s", where, d)
		}
		mustClose(t, l)
		return "harmless"
	})
}

func TestOpen_FlippedBitAfterCrash(t *testing.T) {
	testkit.Sequential(t)
	before, after, open, _ := build(t)
	flips(t, open, func(t *testing.T, changed image, where string) string {
		l, logged := openFlipped(t, changed, where)
		if l == nil {
			return "detected"
		}
		defer mustClose(t, l)
		if among(t, mustRead(t, l), []state{before, after}, where).difference(after) == "" {
			return "harmless"
		}
		if !strings.Contains(logged.String(), "level=WARN") {
			t.Fatalf("%s: the last batch was dropped without a warning", where)
		}
		return "reported"
	})
}
