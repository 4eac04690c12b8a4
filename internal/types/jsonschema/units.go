package jsonschema

import "cmp"

// unitNames spells out the usual values of the tag unit.
var unitNames = map[string]string{"ns": "nanoseconds", "us": "microseconds", "µs": "microseconds", "ms": "milliseconds", "s": "seconds"}

// withUnit adds the tag unit to the schema of a field.
func withUnit(s Schema, unit string) Schema {
	if unit == "" || len(s) == 0 { // a hint is never the first pair
		return s
	}
	return append(s, unitTag, unit)
}

// unitOf returns the words that describe the unit or the notation of a duration, a time or a number, or "".
func unitOf(exact Schema) string {
	switch unit, tagged := exact.hint(unitTag).(string); {
	case exact.Keyword("pattern") == durationPattern:
		return "a duration with the units h, m, s, ms, us or ns, such as 1m30s"
	case exact.Keyword("format") == "date-time":
		return "a time in RFC 3339, such as 2026-12-24T18:00:00Z"
	case tagged:
		return "in " + cmp.Or(unitNames[unit], unit)
	}
	return ""
}
