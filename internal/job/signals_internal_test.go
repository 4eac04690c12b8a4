//go:build unix

package job

import (
	"slices"
	"syscall"
	"testing"
	"time"
)

func TestSignalFilter(t *testing.T) {
	const term, usr1 = syscall.SIGTERM, syscall.SIGUSR1
	type event struct {
		ms        int
		signal    syscall.Signal
		witnessed bool
	}
	for name, c := range map[string]struct {
		events []event
		want   []scope
	}{
		"to the caller, twice":        {[]event{{0, term, false}, {1, term, false}}, []scope{toAllGroups, toAllGroups}},
		"to the group":                {[]event{{0, term, true}, {1, term, false}}, []scope{toOtherGroups}},
		"witnessed late":              {[]event{{0, term, false}, {90, term, true}}, []scope{toOtherGroups}},
		"the caller was stopped":      {[]event{{0, term, true}, {5000, term, false}}, []scope{toOtherGroups}},
		"timeout":                     {[]event{{0, term, false}, {5, term, true}, {6, term, false}}, []scope{toOtherGroups, toNobody}},
		"the group, later the caller": {[]event{{0, term, true}, {1, term, false}, {200, term, false}}, []scope{toOtherGroups, toAllGroups}},
		"another signal":              {[]event{{0, usr1, true}, {1, term, false}}, []scope{toAllGroups}},
		"a stop":                      {[]event{{0, usr1, true}, {1, stopRequest, false}}, []scope{toAllGroups}},
		"a stop after Ctrl-C":         {[]event{{0, syscall.SIGINT, true}, {1, stopRequest, false}}, []scope{toNobody}},
		"a stop before its signal":    {[]event{{0, stopRequest, false}, {1, term, false}}, []scope{toNobody, toAllGroups}},
	} {
		var filter signalFilter
		var got []scope
		began := time.Now()
		decideUntil := func(now time.Time) {
			for len(filter.requests) > 0 && now.Sub(filter.requests[0].at) >= echoWindow {
				_, to := filter.next()
				got = append(got, to)
			}
		}
		for _, e := range c.events {
			now := began.Add(time.Duration(e.ms) * time.Millisecond)
			decideUntil(now)
			if e.witnessed {
				filter.witness(e.signal, now)
			} else {
				filter.request(e.signal, now)
			}
		}
		decideUntil(began.Add(time.Hour))
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the scopes are %v, want %v", name, got, c.want)
		}
	}
}
