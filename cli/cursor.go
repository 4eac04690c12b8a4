package cli

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/cli/internal/failure"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/types/jsonschema"
)

// A cursor is never a word, because it would pass for a filter: flush cache: would delete all keys that sort after cache:.

// placeWords gives the arguments their places among the words. Those after a cursor get none either, so that a word which is
// meant as the cursor never sets another argument. A required argument is no cursor, since the first page has none.
func (g *argumentFlags) placeWords() {
	place := 0
	g.cursor = nil
	for _, f := range g.flags {
		f.place = 0
		switch {
		case g.cursor != nil:
		case f.argument.Name == "after" && !f.isRequired() && f.Type() != "duration" && returnsPages(g.op):
			g.cursor = f
		case f.isSwitch(), f.flagOnly, g.stdin.reads(f) && !f.argument.List:
		default:
			place++
			f.place = place
		}
	}
}

// returnsPages reports whether an operation may return a part of a listing: its result has the fields next and more, or it is
// a query whose result may be a list.
func returnsPages(op *quorate.Operation) bool {
	result := jsonschema.Result(bridge.Operation(op).Signature())
	fields, _ := result.Keyword("properties").(jsonschema.Schema)
	isPage := fields.Keyword("next") != nil && fields.Keyword("more") != nil
	mayBeList := result.Keyword("items") != nil || len(result) == 0 // a quorate.Value has an empty schema
	return isPage || mayBeList && !op.Writes()
}

// misplacedCursor returns the failure of a word in the place of the cursor.
func misplacedCursor(g *argumentFlags, word string) *failure.Error {
	f := misfit(g.cursor.argument.Name, "unexpected argument %.40q: a cursor is given with --%s, and the arguments that follow it with their flags; usage: %s",
		word, g.cursor.name, g.cmd.UseLine())
	if g.op.Name() == "FLUSH" && bridge.Operation(g.op).BuiltIn() {
		f.Hint = "flush takes no prefix: to delete the keys with a prefix, use delete-prefix"
	}
	return f
}
