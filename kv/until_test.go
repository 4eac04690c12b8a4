package kv_test

import (
	"testing"
	"time"
)

func TestUntil_InAnotherUnit_IsRefused(t *testing.T) {
	steps := []step{{name: "PUT", body: `{"key":"k","value":1}`, want: "integer 1", after: 57 * 365 * 24 * time.Hour}}
	for until, unit := range map[string]string{"1830000000": "seconds", "1830000000000000": "microseconds", "1830000000000000000": "nanoseconds"} {
		refusal := "invalid: until " + until + " looks like " + unit + " since 1970: it must be in milliseconds"
		for name, more := range map[string]string{"PUT": `,"value":2`, "GETPUT": `,"value":2`, "EXPIRE": "", "GETEX": ""} {
			steps = append(steps, step{name: name, body: `{"key":"k","until":` + until + more + `}`, want: refusal})
		}
	}
	runSteps(t, append(steps,
		step{name: "TTL", body: `{"key":"k"}`, want: `map {"ttl":null,"until":null}`},
		step{name: "GETEX", body: `{"key":"k","until":1830000000000}`, want: "integer 1"},
		step{name: "GET", body: `{"key":"k"}`, want: "integer 1"},
	))
}
