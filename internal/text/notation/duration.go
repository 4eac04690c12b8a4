package notation

import (
	"errors"
	"math"
	"strconv"
	"strings"
	"time"
)

var (
	errDuration     = errors.New("must be a duration such as 500ms or 5s")
	errLongDuration = errors.New("must be a duration below 292 years")
)

// Duration parses what time.ParseDuration does, and also days of 24 hours, weeks, units as words and spaces
// between the parts: 1d12h, 90 minutes. It refuses a number without a unit other than 0, and the unit M, which
// may mean months.
func Duration(text string) (time.Duration, error) {
	rest := strings.TrimSpace(text)
	if d, err := time.ParseDuration(rest); err == nil {
		return d, nil
	}
	rest, negative := strings.CutPrefix(rest, "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	var sum time.Duration
	for first := true; first || rest != ""; first = false {
		var number, word string
		number, rest = cutNumber(rest)
		end := strings.IndexAny(rest+" ", numberCharacters+" ")
		word, rest = rest[:end], strings.TrimLeft(rest[end:], " ")
		unit, factor := durationUnit(word)
		part, err := time.ParseDuration(number + unit)
		if unit == "" || err != nil {
			return 0, errDuration
		}
		if part > (math.MaxInt64-sum)/factor {
			return 0, errLongDuration
		}
		sum += part * factor
	}
	if negative {
		return -sum, nil
	}
	return sum, nil
}

// Milliseconds parses a number of milliseconds without a sign, and reports whether it fits a time.Duration.
func Milliseconds(text string) (time.Duration, bool) {
	n, err := strconv.ParseUint(text, 10, 64)
	if err != nil || n > math.MaxInt64/uint64(time.Millisecond) {
		return 0, false
	}
	return time.Duration(n) * time.Millisecond, true
}

// durationUnit returns a unit as a multiple of a unit of package time, or "" if there is no such unit.
func durationUnit(word string) (unit string, factor time.Duration) {
	if word == "M" {
		return "", 0
	}
	switch word = strings.ToLower(word); word {
	case "ns", "us", "µs", "μs":
		return word, 1
	case "ms", "msec", "millisecond", "milliseconds":
		return "ms", 1
	case "s", "sec", "secs", "second", "seconds":
		return "s", 1
	case "m", "min", "mins", "minute", "minutes":
		return "m", 1
	case "h", "hr", "hrs", "hour", "hours":
		return "h", 1
	case "d", "day", "days":
		return "h", 24
	case "w", "week", "weeks":
		return "h", 7 * 24
	}
	return "", 0
}
