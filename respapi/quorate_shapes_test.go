package respapi_test

import (
	"crypto/sha256"
	"fmt"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/respapi"
)

func digestOf(shapes string) string { return fmt.Sprintf("%x", sha256.Sum256([]byte(shapes)))[:32] }

func TestQuorateShapes_RefusesWhatIsMalformed(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Executor: inmem.New(notes)})
	c := mustDial(t, address)
	for _, shapes := range []string{
		``, `[]`, `{"operations":{"INC":{}}}`, `{"operations":{"INC":{"arguments":{"kind":"struct","fields":[{"name":"Key"}]}}}}`,
		`{"operations":{"INC":{"arguments":{"kind":"struct"},"result":{"kind":"pointer"}}}}`, `{"tables":{"t":{"version":1}}}`,
	} {
		c.call("QUORATE", "SHAPES", digestOf(shapes), shapes)
		if got := show(c.read()); got != "-ERR the shapes are malformed" {
			t.Errorf("%s: %s", shapes, got)
		}
	}
	c.mustAnswer("QUORATE SHAPES 0123 {}", "-ERR the shapes do not match their digest")
	c.mustAnswer("QUORATE SHAPES 0123 {} more", "-ERR usage: QUORATE SHAPES <digest> [<json>]")
}

func TestQuorateShapes_AreKnownWhileAConnectionUsesThem(t *testing.T) {
	_, address := mustServe(t, respapi.Config{Executor: inmem.New(notes)})
	first, second := mustDial(t, address), mustDial(t, address)
	const other = `{"operations":{"OTHER":{"arguments":{"kind":"struct"}}}}`
	own, byDigest := "QUORATE SHAPES "+bridge.Service(notes).CallShapes().Digest(), "QUORATE SHAPES "+digestOf(other)
	first.mustAnswer(own, "+OK")
	first.mustAnswer(byDigest, "+MISSING")
	first.call("QUORATE", "SHAPES", digestOf(other), other)
	if got := show(first.read()); got != "+OK" {
		t.Fatal(got)
	}
	second.mustAnswer(byDigest, "+OK")
	first.mustAnswer(own, "+OK")
	second.mustAnswer(byDigest, "+OK")
	second.mustAnswer("QUIT", "+OK")
	testkit.WaitFor(t, "the shapes are dropped", func() error {
		answer := first.do(byDigest)
		first.mustAnswer(own, "+OK")
		if !strings.Contains(answer, "MISSING") {
			return fmt.Errorf("their digest is answered with %s", answer)
		}
		return nil
	})
}
