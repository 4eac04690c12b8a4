package screen

import (
	"bytes"
	"encoding/json"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

func TestTerminal_KeepsJSONAndSendsNoControls(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 1))
	alphabet := []rune("a\\\"\x00\x1b\r\n\x7f\u009b\u202e\u2028ж😀")
	for range 200 {
		var want []rune
		for range random.IntN(12) {
			want = append(want, alphabet[random.IntN(len(alphabet))])
		}
		var screen bytes.Buffer
		out := &Terminal{File: &screen}
		for piece := range slices.Chunk(JSONOf(values.Bytes(string(want))), 1+random.IntN(5)) {
			_, _ = out.Write(piece)
		}
		var got string
		err := json.Unmarshal(screen.Bytes(), &got)
		if err != nil || got != string(want) || strings.ContainsAny(screen.String(), "\x00\x1b\r\n\x7f\u009b\u202e\u2028") {
			t.Fatalf("%q is shown as %q (%v)", string(want), &screen, err)
		}
	}
}

func TestPrintReply_ControlCharacters(t *testing.T) {
	reply := quorate.Reply{Value: values.List(values.Bytes("a\x1b]0;\a"), values.Bytes("b\n\tc\u009b"), values.Bytes("é"))}
	const exact = "a\x1b]0;\a\nb\n\tc\u009b\né\n"
	var table, raw, pipe strings.Builder
	err := errors.Join(PrintReply(&Terminal{File: &table}, Table, reply, false), PrintReply(&Terminal{File: &raw}, Raw, reply, false), PrintReply(&pipe, Table, reply, false))
	if want := `"a\u001b]0;\u0007"` + "\n" + `"b\n\tc\u009b"` + "\né\n"; err != nil || table.String() != want {
		t.Errorf("a terminal gets %q, %v", &table, err)
	}
	if raw.String() != exact || pipe.String() != exact {
		t.Errorf("-o raw gives %q, and a pipe gets %q", &raw, &pipe)
	}
}
