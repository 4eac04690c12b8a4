package notation

import (
	"errors"
	"math/big"
	"strings"
)

var errSize = errors.New("must be a number of bytes such as 4096, 64KiB or 1.5GB")

// Size parses a number of bytes: an integer, or a decimal number with a unit in any case. KiB, MiB, GiB and TiB
// are powers of 1024, also without the B, and kB, MB, GB and TB are powers of 1000. It refuses K, M, G and T
// alone, which other programs use for both. A fraction of a byte is dropped.
func Size(text string) (int64, error) {
	if n, err := Int(text); err == nil && n >= 0 {
		return n, nil
	}
	// numberBytesMax bounds the work for one text. The largest size has 19 digits.
	const numberBytesMax = 40
	number, unit := cutNumber(strings.TrimSpace(text))
	factor := sizeUnit(unit)
	if factor == 0 || len(number) > numberBytesMax {
		return 0, errSize
	}
	exact, ok := new(big.Rat).SetString(number)
	if !ok || factor == 1 && strings.Contains(number, ".") {
		return 0, errSize
	}
	exact.Mul(exact, big.NewRat(factor, 1))
	whole := new(big.Int).Quo(exact.Num(), exact.Denom())
	if !whole.IsInt64() || whole.Sign() != exact.Sign() { // a size of 0 often means no limit
		return 0, errSize
	}
	return whole.Int64(), nil
}

// sizeUnit returns the bytes of a unit, or 0 if there is no such unit.
func sizeUnit(word string) int64 {
	word = strings.ToLower(word)
	if word == "b" {
		return 1
	}
	binary, decimal := int64(1), int64(1)
	for _, prefix := range []string{"k", "m", "g", "t"} {
		binary *= 1024
		decimal *= 1000
		switch word {
		case prefix + "ib", prefix + "i":
			return binary
		case prefix + "b":
			return decimal
		}
	}
	return 0
}
