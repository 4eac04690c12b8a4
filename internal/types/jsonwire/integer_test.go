package jsonwire_test

import (
	"encoding/json"
	"errors"
	"math/big"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/types/jsonwire"
)

func TestInteger(t *testing.T) {
	for raw, want := range map[string]string{
		"0": "0", "-0": "0", "0.0": "0", "-0.0e5": "0", "0e999999999999": "0", "0.0e-999999999999": "0",
		"7": "7", "-7": "-7", "7.0": "7", "1e3": "1000", "1E3": "1000", "1e+14": "100000000000000", "1.50e1": "15", "1000e-3": "1", "-120.00e-1": "-12",
		"1e0": "1", "1e-0": "1", "1e003": "1000", "9007199254740993.0": "9007199254740993", "9223372036854775807.000": "9223372036854775807",
		"1.8446744073709551615e19": "18446744073709551615", "99999999999999999999": "99999999999999999999",
		"1" + strings.Repeat("0", 100_000) + "e-100000": "1", "0." + strings.Repeat("0", 100_000) + "1e100001": "1",
	} {
		if got, err := jsonwire.Integer([]byte(raw)); err != nil || string(got) != want {
			t.Errorf("%.40s is %s, %v, want %s", raw, got, err, want)
		}
	}
}

// Numbers whose digits would fill the memory are refused as fast as others.
func TestInteger_Errors(t *testing.T) {
	for raw, want := range map[string]error{
		"1.5": strconv.ErrSyntax, "0.1": strconv.ErrSyntax, "1e-1": strconv.ErrSyntax, "15e-2": strconv.ErrSyntax, "1e-999999999999": strconv.ErrSyntax,
		"1e20": strconv.ErrRange, "100000000000000000000": strconv.ErrRange, "-1e400": strconv.ErrRange, "1e999999999": strconv.ErrRange,
		"1e99999999999999999999999": strconv.ErrRange, strings.Repeat("9", 1<<20): strconv.ErrRange,
		"": strconv.ErrSyntax, "-": strconv.ErrSyntax, "+1": strconv.ErrSyntax, "01": strconv.ErrSyntax, "1.": strconv.ErrSyntax, ".5": strconv.ErrSyntax,
		"1e": strconv.ErrSyntax, "1e+": strconv.ErrSyntax, "1e+-1": strconv.ErrSyntax, "1e1.0": strconv.ErrSyntax, "1_0": strconv.ErrSyntax,
		"0x1": strconv.ErrSyntax, "--1": strconv.ErrSyntax, " 1": strconv.ErrSyntax, "1 ": strconv.ErrSyntax, "1.0.0": strconv.ErrSyntax,
	} {
		if got, err := jsonwire.Integer([]byte(raw)); !errors.Is(err, want) {
			t.Errorf("%.40s is %s, %v, want %v", raw, got, err, want)
		}
	}
}

// The oracle is exact arithmetic on fractions.
func FuzzInteger(f *testing.F) {
	for _, raw := range []string{"0", "-0", "1.0", "1e3", "1e+14", "150e-1", "15e-1", "-9223372036854775808", "9007199254740993.0", "1e400", "00", "1."} {
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw string) {
		got, err := jsonwire.Integer([]byte(raw))
		if !jsonwire.IsNumber([]byte(raw)) || !json.Valid([]byte(raw)) || strings.TrimSpace(raw) != raw {
			if err == nil {
				t.Fatalf("%q is not a JSON number, but accepted as %s", raw, got)
			}
			return
		}
		if _, exponent, found := strings.Cut(strings.ToLower(raw), "e"); found && len(exponent) > len("-999") {
			return // the oracle would compute the number
		}
		exact, ok := new(big.Rat).SetString(raw)
		if !ok {
			t.Fatalf("%q is valid JSON, and no fraction", raw)
		}
		const digitsMax = 20
		switch {
		case !exact.IsInt():
			if !errors.Is(err, strconv.ErrSyntax) {
				t.Fatalf("%s has a fraction: %s, %v", raw, got, err)
			}
		case len(strings.TrimPrefix(exact.Num().String(), "-")) > digitsMax:
			if !errors.Is(err, strconv.ErrRange) {
				t.Fatalf("%s has more than %d digits: %s, %v", raw, digitsMax, got, err)
			}
		case err != nil || string(got) != exact.Num().String():
			t.Fatalf("%s is %s, %v, want %s", raw, got, err, exact.Num())
		}
	})
}
