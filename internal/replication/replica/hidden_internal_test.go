package replica

import (
	"bytes"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/internal/types/args"
	"github.com/quorate/quorate/values"
)

// Mixed(v0.7.0): its follower would pass on the data of an error inside the result, since no result type of the service is hiding.
func TestDropUnneededHidden_FromTheErrorsInATransaction(t *testing.T) {
	const secret = "a password hash"
	data, err := values.Of(struct {
		Name string
		Hash string `json:"-" quorate:"store"`
	}{"ann", secret})
	if err != nil {
		t.Fatal(err)
	}
	for address, keeps := range map[string]bool{"127.0.0.1": false, "": true} {
		calls := []quorate.Call{bridge.Wire{Name: args.TxnName, Address: address}.Call()}
		replies := dropUnneededHidden(quorate.Define("plain"), calls, []quorate.Reply{{Value: values.List(data)}})
		if sent := entry.AppendReply(nil, replies[0]); bytes.Contains(sent, []byte(secret)) != keeps || !bytes.Contains(sent, []byte("ann")) {
			t.Errorf("the reply for the client at %q is %q", address, sent)
		}
	}
}
