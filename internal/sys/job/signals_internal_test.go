//go:build unix

package job

import (
	"slices"
	"syscall"
	"testing"
	"time"
)

func TestSignalFilter(t *testing.T) {
	const term, usr1, sigint = syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGINT
	type event struct {
		ms     int
		signal syscall.Signal
		source source
	}
	all, others := []scope{toAllGroups}, []scope{toOtherGroups}
	for name, c := range map[string]struct {
		events           []event
		want             []scope
		ignoresInterrupt bool
	}{
		"to the caller, twice":        {events: []event{{0, term, atCaller}, {1, term, atCaller}}, want: []scope{toAllGroups, toAllGroups}},
		"to the group":                {events: []event{{0, term, atRelay}, {1, term, atCaller}}, want: others},
		"witnessed late":              {events: []event{{0, term, atCaller}, {90, term, atRelay}}, want: others},
		"the caller was stopped":      {events: []event{{0, term, atRelay}, {5000, term, atCaller}, {5100, term, answered}}, want: others},
		"timeout":                     {events: []event{{0, term, atCaller}, {5, term, atRelay}, {6, term, atCaller}}, want: others},
		"the group, later the caller": {events: []event{{0, term, atRelay}, {1, term, atCaller}, {100, term, answered}, {200, term, atCaller}}, want: []scope{toOtherGroups, toAllGroups}},
		"the relay, later the caller": {events: []event{{0, term, atRelay}, {100, term, answered}, {1000, term, atCaller}}, want: []scope{toOtherGroups, toAllGroups}},
		"to the guard":                {events: []event{{0, term, atGuard}}, want: all},
		"to the caller and its child": {events: []event{{0, term, atCaller}, {1, term, atGuard}}, want: all},
		"to every process":            {events: []event{{0, term, atCaller}, {1, term, atRelay}, {2, term, atGuard}}},
		"another signal":              {events: []event{{0, usr1, atRelay}, {1, term, atCaller}}, want: []scope{toOtherGroups, toAllGroups}},
		"a stop":                      {events: []event{{0, usr1, atRelay}, {1, stopRequest, atCaller}}, want: []scope{toOtherGroups, toAllGroups}},
		"a stop after Ctrl-C":         {events: []event{{0, sigint, atRelay}, {1, stopRequest, atCaller}}, want: others},
		"a stop before its signal":    {events: []event{{0, stopRequest, atCaller}, {1, term, atCaller}}, want: all},
		"a stop after ignored SIGINT": {[]event{{0, sigint, atCaller}, {1, stopRequest, atCaller}}, []scope{toAllGroups, toAllGroups}, true},
	} {
		filter := newSignalFilter(c.ignoresInterrupt)
		var got []scope
		began := time.Now()
		decideUntil := func(now time.Time) {
			for len(filter.undecided) > 0 && now.Sub(filter.undecided[0].at) >= echoWindow {
				if _, to := filter.next(); to != toNobody {
					got = append(got, to)
				}
			}
		}
		for _, e := range c.events {
			now := began.Add(time.Duration(e.ms) * time.Millisecond)
			decideUntil(now)
			filter.record(signalEvent{e.signal, e.source}, now)
		}
		decideUntil(began.Add(time.Hour))
		if !slices.Equal(got, c.want) {
			t.Errorf("%s: the scopes are %v, want %v", name, got, c.want)
		}
	}
}
