package jsonwire

import (
	"bytes"
	"strconv"
)

// integerDigitsMax is the number of digits of the longest 64-bit integer, 18446744073709551615.
const integerDigitsMax = 20

// exponentMax limits exponents to simplify the arithmetic. A number with a larger one is a 64-bit
// integer only if it is 0: to compensate for the exponent, its text would need as many digits,
// 1,000 times the largest call (1 MiB).
const (
	exponentMax       = 1_000_000_000
	exponentDigitsMax = len("999999999")
)

// Integer returns the decimal digits, with a sign if it is negative, of a JSON
// number whose value is an integer. As in JSON Schema, that does not depend on how
// the number is written: 1000, 1000.0, 1e3 and 10000e-1 are the same, and -0 is 0.
// The conversion is exact, and takes time and memory for the text of the number,
// not for its value. The result may share the memory of raw.
//
// The errors are those of strconv: ErrSyntax if the number has a fraction or is no
// JSON number, and ErrRange if it has more digits than any integer of 64 bits.
func Integer(raw []byte) ([]byte, error) {
	digits, negative := bytes.CutPrefix(raw, []byte{'-'})
	if allDigits(digits) && digits[0] != '0' && len(digits) <= integerDigitsMax {
		return raw, nil // as almost every encoder writes it
	}
	digits, exponent, ok := cutExponent(digits)
	if !ok {
		return nil, strconv.ErrSyntax
	}
	digits, fraction, point := bytes.Cut(digits, []byte{'.'})
	if !allDigits(digits) || point && !allDigits(fraction) || len(digits) > 1 && digits[0] == '0' {
		return nil, strconv.ErrSyntax
	}
	if point {
		digits = append(digits[:len(digits):len(digits)], fraction...)
		exponent -= len(fraction)
	}
	significant := bytes.TrimRight(digits, "0")
	exponent += len(digits) - len(significant)
	significant = bytes.TrimLeft(significant, "0")
	switch {
	case len(significant) == 0:
		return []byte{'0'}, nil
	case exponent < 0:
		return nil, strconv.ErrSyntax
	case exponent > integerDigitsMax-len(significant):
		return nil, strconv.ErrRange
	}
	integer := make([]byte, 0, len("-")+integerDigitsMax)
	if negative {
		integer = append(integer, '-')
	}
	integer = append(integer, significant...)
	return append(integer, bytes.Repeat([]byte{'0'}, exponent)...), nil
}

// cutExponent splits off the exponent of a number, 0 if there is none. It is at most exponentMax.
func cutExponent(number []byte) (mantissa []byte, exponent int, ok bool) {
	at := bytes.IndexAny(number, "eE")
	if at < 0 {
		return number, 0, true
	}
	mantissa, digits := number[:at], number[at+1:]
	negative := len(digits) > 0 && digits[0] == '-'
	if negative || len(digits) > 0 && digits[0] == '+' {
		digits = digits[1:]
	}
	if !allDigits(digits) {
		return nil, 0, false
	}
	if digits = bytes.TrimLeft(digits, "0"); len(digits) > exponentDigitsMax {
		exponent = exponentMax
	} else {
		for _, digit := range digits {
			exponent = 10*exponent + int(digit-'0')
		}
	}
	if negative {
		exponent = -exponent
	}
	return mantissa, exponent, true
}

// allDigits reports whether text consists of one or more decimal digits.
func allDigits(text []byte) bool {
	for _, c := range text {
		if c < '0' || c > '9' {
			return false
		}
	}
	return len(text) > 0
}
