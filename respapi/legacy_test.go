//lint:file-ignore SA1019 these tests are about the deprecated names

package respapi_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

// A table finds an operation by the type that it gives to NewCall, whatever its name is.
func TestTable_NewCall(t *testing.T) {
	call := func([][]byte) (quorate.Call, error) { return quorate.NewCall(boom{}) }
	_, address := mustServe(t, respapi.Config{
		Service: quorate.Define("renamed", quorate.Write[boom]("BANG", ""), quorate.Read[seen]("BOOM", "")),
		Table:   respapi.Table{Commands: []respapi.Command{{Name: "FAIL", Call: call}}},
	})
	if got := mustDial(t, address).do("FAIL"); !strings.Contains(got, "operation BANG panicked") {
		t.Errorf("the reply is %s", got)
	}
}

func TestFailure_Outcome(t *testing.T) {
	if got := show(respapi.Failure(&quorate.Error{Code: quorate.Unavailable, Message: "m", Outcome: quorate.Unknown})); got != "-UNKNOWN m" {
		t.Errorf("the reply is %s", got)
	}
}

func TestConfig_Password(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Password: "sesame"})
	c := mustDial(t, address)
	for _, step := range [][2]string{{"PING", "-NOAUTH"}, {"AUTH other", "-WRONGPASS"}, {"AUTH sesame", "+OK"}, {"PING", "+PONG"}} {
		if got := c.do(step[0]); !strings.HasPrefix(got, step[1]) {
			t.Errorf("%s: %s, want %s", step[0], got, step[1])
		}
	}

	on := inmem.New(notes)
	both := respapi.New(respapi.Config{Executor: on, Password: "sesame", Users: auth.New(on, auth.Config{})})
	if err := both.Shutdown(t.Context()); err != nil { // so that Serve returns in any case
		t.Fatal(err)
	}
	if err := both.Serve(testkit.Listen(t)); err == nil {
		t.Error("with Users, the password is ignored")
	}
}
