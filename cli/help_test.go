package cli_test

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	kvredis "github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/lease"
)

var (
	// builtIn is the service of cmd/quorate.
	builtIn  = quorate.Define(kvredis.Service.Name(), kvredis.Service, lease.Service)
	composed = quorate.Define("shop", kvredis.Service, lease.Service, next,
		quorate.Write[Take]("TAKE", "Hand out a ticket."), quorate.Read[Last]("LAST", "Return the last ticket."),
		quorate.Write[promote]("LEASE.CAR", "Lease a car."),
	)
	// redeclared lists built-in types itself, one of them under another name.
	redeclared = quorate.Define("cache", next, quorate.Write[Take]("TAKE", "Hand out a ticket."),
		quorate.Read[kv.Scan]("SCAN", "List."), quorate.Read[kv.Get]("GET", "Get."), quorate.Read[kv.TTL]("TTL", "Ask."),
		quorate.Write[kv.Put]("PUT", "Put."), quorate.Write[kv.Inc]("INC", "Add."), quorate.Write[kv.Append]("EXTEND", "Append."),
	)
)

func TestHelp_IsShort(t *testing.T) {
	for _, service := range []*quorate.Service{builtIn, composed} {
		help := runOf(t, service, "--help").out
		if lines := strings.Count(help, "\n"); lines > 70 {
			t.Errorf("the help of %s has %d lines:\n%s", service.Name(), lines, help)
		}
		for _, args := range [][]string{{}, {"help"}, {"-h"}} {
			if got := runOf(t, service, args...); got.exit != 0 || got.out != help {
				t.Errorf("%q prints another help: %+v", args, got)
			}
		}
	}
}

func TestHelp_BeginsWithOwnOperations(t *testing.T) {
	for service, want := range map[*quorate.Service]string{
		builtIn:    "cas delete expire get inc put scan txn",
		composed:   "last lease.car take txn",
		redeclared: "take txn",
	} {
		help := runOf(t, service, "--help").out
		_, sections, _ := strings.Cut(help, " COMMAND [flags] | --version\n\nOperations of the "+service.Name()+" service:\n")
		first, _, _ := strings.Cut(sections, "\n\n")
		var described []string
		for _, line := range regexp.MustCompile(`(?m)^  (\S+)  +\S`).FindAllStringSubmatch(first, -1) {
			described = append(described, line[1])
		}
		if strings.Join(described, " ") != want {
			t.Errorf("the help begins with %s, want %s:\n%s", described, want, help)
		}
	}
}

func TestHelp_ListsEachCommandOnce(t *testing.T) {
	for _, service := range []*quorate.Service{builtIn, composed, tickets, odd, lease.Service} {
		var listed, completed []string
		for line := range strings.Lines(runOf(t, service, "--help").out) {
			if rest, ok := strings.CutPrefix(strings.TrimSuffix(line, "\n"), "  "); ok {
				names, _, _ := strings.Cut(rest, "  ")
				listed = append(listed, strings.Fields(strings.ReplaceAll(names, ",", ""))...)
			}
		}
		for line := range strings.Lines(runOf(t, service, "__complete", "").out) {
			if name, _, ok := strings.Cut(line, "\t"); ok {
				completed = append(completed, name)
			}
		}
		slices.Sort(listed)
		slices.Sort(completed)
		if !slices.Equal(listed, completed) || len(listed) < len(service.Operations()) {
			t.Errorf("the help of %s lists\n%s\nand the shell completes\n%s", service.Name(), listed, completed)
		}
	}
}

func TestHelp_DescribesCommandsThatItOnlyNames(t *testing.T) {
	man := runOf(t, composed, "man").out
	for name, text := range map[string]string{"getdel": "Delete a key and return", "eval": "Run a script in Lua", "lease.renew": "Renew a session and"} {
		if got := runOf(t, composed, name, "--help"); !strings.HasPrefix(got.out, text) || !strings.Contains(got.out, "--addr") || !strings.Contains(man, text) {
			t.Errorf("%s: the man page or this help lacks %q: %+v", name, text, got)
		}
	}
}
