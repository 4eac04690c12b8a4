package notation

import (
	"errors"
	"strconv"
	"strings"
)

// Int parses a decimal integer, or one with the prefix 0x, 0o or 0b. Underscores may separate digits. A leading
// zero does not mean octal. A comma or a point is refused, since it separates thousands in one country and
// fractions in another.
func Int(text string) (int64, error) {
	n, err := strconv.ParseInt(goLiteral(text), 0, 64)
	if err != nil {
		return 0, errors.New("must be an integer")
	}
	return n, nil
}

// Uint is Int for a number that cannot be negative.
func Uint(text string) (uint64, error) {
	n, err := strconv.ParseUint(strings.TrimPrefix(goLiteral(text), "+"), 0, 64)
	if err != nil {
		return 0, errors.New("must be a non-negative integer")
	}
	return n, nil
}

// goLiteral returns an integer without the zeros that would make it octal in Go.
func goLiteral(text string) string {
	text = strings.TrimSpace(text)
	digits := strings.TrimLeft(text, "+-")
	sign := text[:len(text)-len(digits)]
	for len(digits) > 1 && digits[0] == '0' && strings.Contains("0123456789_", digits[1:2]) {
		digits = strings.TrimPrefix(digits[1:], "_")
	}
	return sign + digits
}

// Bool parses true, yes, on or 1, and false, no, off or 0, in any case. The first letter of true, false, yes
// and no is enough.
func Bool(text string) (bool, error) {
	switch strings.ToLower(strings.TrimSpace(text)) {
	case "true", "t", "yes", "y", "on", "1":
		return true, nil
	case "false", "f", "no", "n", "off", "0":
		return false, nil
	}
	return false, errors.New("must be true or false")
}

const numberCharacters = "0123456789."

// cutNumber returns the decimal number at the start of a text, and what follows it and its spaces.
func cutNumber(text string) (number, rest string) {
	rest = strings.TrimLeft(text, numberCharacters)
	return text[:len(text)-len(rest)], strings.TrimLeft(rest, " ")
}
