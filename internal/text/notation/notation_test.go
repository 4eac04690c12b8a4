package notation_test

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/text/notation"
)

func check[T comparable](t *testing.T, parse func(string) (T, error), valid map[string]T, invalid ...string) {
	t.Helper()
	for text, want := range valid {
		if got, err := parse(text); got != want || err != nil {
			t.Errorf("%q is %v, %v; want %v", text, got, err, want)
		}
	}
	for _, text := range invalid {
		if got, err := parse(text); err == nil {
			t.Errorf("%q is %v, want an error", text, got)
		}
	}
}

func TestDuration(t *testing.T) {
	const day = 24 * time.Hour
	check(t, notation.Duration, map[string]time.Duration{
		"0": 0, "0d": 0, "1.5d": 36 * time.Hour, "-1d12h": -36 * time.Hour, "+2W": 14 * day, " 5 S\r": 5 * time.Second,
		"1 hour 30 min": 90 * time.Minute, "106751d": 106751 * day, "1d1µs": day + time.Microsecond,
	}, "", "-", "5", "d", "1d5", "1M", "1y", "1,5h", "1.2.3s", "1d-1h", "--1d", "1 2h", "1e3s", "106752d", "106751d24h", "PT5S", "00:05:00")
}

func TestDuration_IsTheSumOfItsParts(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	words := []string{"ns", "ms", "s", "Sec", "m", "minutes", "H", "d", "days", "w"}
	units := []time.Duration{1, 1e6, 1e9, 1e9, 60e9, 60e9, 3600e9, 86400e9, 86400e9, 604800e9}
	for range 500 {
		text, sum := "", time.Duration(0)
		for range 1 + random.IntN(4) {
			n, i, space := random.IntN(1000), random.IntN(len(words)), strings.Repeat(" ", random.IntN(2))
			text += fmt.Sprint(n) + space + words[i] + space
			sum += time.Duration(n) * units[i]
		}
		check(t, notation.Duration, map[string]time.Duration{text: sum, sum.String(): sum})
	}
}

func TestInt(t *testing.T) {
	check(t, notation.Int, map[string]int64{"0": 0, "00": 0, "-010": -10, "09": 9, "0_10": 10, "10_000": 10000, "0x10": 16, "0o10": 8, " +7\r": 7},
		"", "-", "0_", "--1", "1,000", "1.000", "1 000", "1k", "9223372036854775808")
	check(t, notation.Uint, map[string]uint64{"+010000": 10000, "18446744073709551615": math.MaxUint64}, "-1", "++1")
}

func TestBool(t *testing.T) {
	check(t, notation.Bool, map[string]bool{"T": true, "Yes": true, "ON ": true, "1": true, "False": false, "no": false, "off": false}, "", "2", "perhaps")
}

func TestSize(t *testing.T) {
	check(t, notation.Size, map[string]int64{
		"0": 0, "0KiB": 0, "4096": 4096, "010B": 10, "010kib": 10 << 10, "64 Mi": 64 << 20, "1.5GiB": 3 << 29, "1.1GB": 1.1e9, "2tb": 2e12, "0.1KiB": 102,
	}, "", "KiB", "-1", "-1KiB", "1G", "1.5", "1.000B", "1,5GB", "1.2.3MB", "0.0001kB", "8388608TiB", "1e3kB")
}

func TestTime(t *testing.T) {
	const want = 1797861832 // 2026-12-21T14:03:52Z
	parse := func(text string) (int64, error) {
		at, err := notation.Time(text)
		return at.Unix(), err
	}
	check(t, parse, map[string]int64{
		"2026-12-21t14:03:52z": want, "2026-12-21 14:03:52 UTC": want, "2026-12-21 15:03:52,5+01": want, "2026-12-21T14:03Z": want - 52,
		"20261221T140352Z": want, "Mon Dec 21 14:03:52 UTC 2026": want, "Mon, 21 Dec 2026 14:03:52 GMT": want,
	}, "", "noon", "2026-12-21", "21.12.2026 14:03Z", "2026-12-21 14:03:52 CST", "Mon Dec 21 14:03:52 CET 2026", "2026-02-30T14:03:52Z")
	for _, text := range []string{"2026-12-21 14:03:52.126", "2026-12-21T14:03"} {
		if _, err := notation.Time(text); !errors.Is(err, notation.ErrNoZone) {
			t.Errorf("%s: %v, want ErrNoZone", text, err)
		}
	}
}

func TestTime_ReadsWhatIsPrinted(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	for range 200 {
		zone := time.FixedZone("XYZ", (random.IntN(49)-24)*1800)
		want := time.Unix(random.Int64N(4e9), random.Int64N(2)*random.Int64N(1e9)).In(zone)
		for _, text := range []string{notation.FormatTime(want), want.String(), want.Format("2006-01-02 15:04:05.999999999-07:00")} {
			if got, err := notation.Time(text); !got.Equal(want) || err != nil {
				t.Fatalf("%q is %v, %v", text, got, err)
			}
		}
	}
}

func TestList(t *testing.T) {
	parse := func(text string) (string, error) {
		items, err := notation.List(text)
		return strings.Join(items, "|"), err
	}
	check(t, parse, map[string]string{"": "", " ": "", ",a, ,b": "|a||b", "a, b ,\u00a0c,": "a|b|c|", "a\r\n\r\nb,\nc\n": "a|b|c", "a b": "a b", `a, " b,""c" ,d`: `a| b,"c|d`},
		`"a`, `a"b`, `"a"b`)
}

func TestList_ReadsWhatIsPrinted(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 3))
	pieces := []string{"a", " ", ",", `"`, "\n", "\u00a0", "ж"}
	for range 500 {
		want := make([]string, 1+random.IntN(3))
		for i := range want {
			for range random.IntN(4) {
				want[i] += pieces[random.IntN(len(pieces))]
			}
		}
		if got, err := notation.List(notation.FormatList(want)); !slices.Equal(got, want) || err != nil {
			t.Fatalf("%q is read as %q, %v", want, got, err)
		}
	}
}

func TestPath(t *testing.T) {
	home := t.TempDir()
	t.Setenv("HOME", home)
	t.Setenv("USERPROFILE", home)
	t.Chdir(t.TempDir())
	valid := map[string]string{"~": home, "~/": home, "~/my data": filepath.Join(home, "my data")}
	for _, same := range []string{"", "-", "./~/data", "a/~", "~old.qbk", "./$HOME", "100%", "it's", `D:\temp\node1`, "redis://ann:$ecret\"@host"} {
		valid[same] = same
	}
	check(t, notation.Path, valid,
		"~ann/data", "$HOME/data", "${DATA}", `%APPDATA%\data`, `$env:APPDATA\data`, "D:\temp\node1", "data\r", "~/data\n", "data ", `"data"`, `C:\my data"`, "'data'", "“data”")

	for _, dir := range []string{"~", "~ann", "$HOME", "'data'"} {
		if err := os.Mkdir(dir, 0o700); err != nil {
			t.Fatal(err)
		}
	}
	check(t, notation.Path, map[string]string{"~": "~", "~/data": filepath.Join(home, "data"), "~ann/data": "~ann/data", "$HOME/data": "$HOME/data", "'data'": "'data'"})
}
