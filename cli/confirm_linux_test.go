package cli_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

type purgeOrders struct {
	Owner string `default:""`
	After string `default:""`
	Force bool   `default:"false"`
}

func (purgeOrders) Apply(*quorate.Tx) (kv.Flushed, error) { return kv.Flushed{}, nil }

func TestSlips_AskOnTerminalAndWarnInScript(t *testing.T) {
	service := quorate.Define("shop", kv.Service, quorate.Write[purgeOrders]("PURGE", ""))
	node := &fake{service: service, reply: done}
	addr := mustServe(t, node)
	for line, isSlip := range map[string]bool{
		"flush cache:": true, "flush help": true, "flush ": true, "delete help": true, "mdelete help": true,
		"delete-prefix help": true, "purge help": true, "purge ": true, "purge ann bob": true, "purge --force false": true,
		"flush": false, "flush --after k": false, "get help": false, "scan a b": false, "put help me": false, "delete --key help": false, "purge ann --force": false,
	} {
		args := append(strings.Split(line, " "), "--addr", addr)
		if got := runService(t.Context(), t, service, "", args...); got.exit != 0 || strings.HasPrefix(got.log, "warning:") != isSlip {
			t.Errorf("%q in a script: %+v", line, got)
		}
		for answer, agrees := range map[string]bool{"\n": false, "n\n": false, "\x04": false, "Y\n": true} {
			before := len(node.seen())
			shown := serviceOnTerminal(t, service, typedInput+answer, args...)
			if called := len(node.seen()) > before; called != (agrees || !isSlip) || strings.Contains(shown, "[y/N]") != isSlip {
				t.Errorf("%q with the answer %q: called is %v, and the terminal shows %q", line, answer, called, shown)
			}
		}
	}
}
