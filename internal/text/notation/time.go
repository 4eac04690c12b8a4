package notation

import (
	"errors"
	"strings"
	"time"
)

// ErrNoZone is the error for a time without a zone. A node and the person who types are often in different zones.
var ErrNoZone = errors.New("has no time zone: add Z for UTC, or an offset such as +01:00")

// Time parses a time in RFC 3339, or as date, git, databases and Go print it: with a space for the T, without
// seconds, or with the zone as +0100, +01 or UTC. Other names of zones are ambiguous, and are refused.
func Time(text string) (time.Time, error) {
	if t, err := time.Parse(time.RFC3339, text); err == nil {
		return t, nil
	}
	text = strings.ToUpper(strings.Join(strings.Fields(text), " "))
	for _, layout := range []string{"Mon Jan 2 15:04:05 UTC 2006", "Mon Jan 2 15:04:05 2006 -0700", time.RFC1123Z, "Mon, 02 Jan 2006 15:04:05 GMT"} {
		if t, err := time.Parse(layout, text); err == nil {
			return t, nil
		}
	}
	for _, clock := range []string{"2006-01-02T15:04:05", "2006-01-02 15:04:05", "2006-01-02T15:04", "2006-01-02 15:04", "20060102T150405"} {
		for _, zone := range []string{"Z07:00", "Z0700", "Z07", " Z07:00", " Z0700", " Z07", " UTC", " GMT"} {
			if t, err := time.Parse(clock+zone, withoutZoneName(text)); err == nil {
				return t, nil
			}
		}
		if _, err := time.Parse(clock, text); err == nil {
			return time.Time{}, ErrNoZone
		}
	}
	return time.Time{}, errors.New("must be a time such as 2026-12-21T14:03:52Z")
}

// RFC3339 parses a time in JSON. A space may replace the T, as RFC 3339 allows and as databases and Python write it.
func RFC3339(text string) (time.Time, error) {
	return time.Parse(time.RFC3339Nano, strings.Replace(text, " ", "T", 1))
}

// withoutZoneName drops the name of a zone that follows an offset, as in "+0100 CET".
func withoutZoneName(text string) string {
	words := strings.Fields(text)
	if len(words) == 4 && strings.Trim(words[3], "ABCDEFGHIJKLMNOPQRSTUVWXYZ") == "" && strings.ContainsAny(words[2], "+-") {
		return strings.Join(words[:3], " ")
	}
	return text
}

// FormatTime returns a time for people, in a form that Time accepts and that no shell needs quotes for.
func FormatTime(t time.Time) string { return t.UTC().Format(time.RFC3339Nano) }

// EpochUnit returns the unit of a time since 1970 that is meant for our age: seconds from 2004 on, or microseconds
// or nanoseconds from 2017 to 2103. The bounds leave out what programs write for "now" and "never", such as 1, 1<<53
// and 1<<62. Every other number is taken for milliseconds.
func EpochUnit(n int64) time.Duration {
	switch {
	case n >= 1.1e9 && n < 1e11:
		return time.Second
	case n >= 1.5e15 && n < 4.2e15:
		return time.Microsecond
	case n >= 1.5e18 && n < 4.2e18:
		return time.Nanosecond
	}
	return time.Millisecond
}
