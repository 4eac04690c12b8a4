package sameness_test

import (
	"errors"
	"fmt"
	"regexp"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/values"
)

// outcome is everything that is compared after a run.
type outcome struct {
	// arguments is what the operation received, and reads is its journal. Both are empty if it did not run.
	arguments, reads string
	reply
	// rows is the listing of all tables and indexes afterwards.
	rows  string
	marks [2]int64
}

// reply is what the caller received.
type reply struct {
	result string // empty after a failure
	failure
	// escaped is true if the failure has ended the request or transaction around the call.
	escaped bool
}

// failure is an error. The zero failure is success.
type failure struct {
	code, message string
	value         string // Error.Value, if there is one
	unknown       bool   // the outcome
	// is names the errors that errors.Is finds, and as is true if errors.As finds a lockedError. A wire has neither.
	is string
	as bool
}

func failureOf(err error) failure {
	if err == nil {
		return failure{}
	}
	f := failure{code: string(quorate.CodeOf(err)), message: plainMessage(err.Error()), unknown: quorate.OutcomeUnknown(err)}
	if e, ok := errors.AsType[*quorate.Error](err); ok && e.Value.Kind() != values.KindNone {
		f.value = e.Value.String()
	}
	if errors.Is(err, errEmpty) {
		f.is += "errEmpty"
	}
	if errors.Is(err, errPlain) {
		f.is += "errPlain"
	}
	for name, conflict := range indexConflicts.Range {
		if errors.Is(err, conflict.(error)) {
			f.is += name.(string)
		}
	}
	_, f.as = errors.AsType[*lockedError](err)
	return f
}

var (
	positionPattern = regexp.MustCompile(`then\[1\]( OP\d+)?: `)
	panicPattern    = regexp.MustCompile(`operation \w+ panicked$`)
)

// plainMessage removes what a message says about the way: the position in TXN, and the name of the operation that panicked.
func plainMessage(message string) string {
	return panicPattern.ReplaceAllString(positionPattern.ReplaceAllString(message, ""), panics.want.message)
}

// compareOutcomes prints two outcomes. It prints the parts in which they agree only once.
func compareOutcomes(got, want outcome) string {
	var text strings.Builder
	for _, part := range []struct {
		name      string
		got, want any
	}{
		{"arguments", got.arguments, want.arguments},
		{"reads", got.reads, want.reads},
		{"result", got.result, want.result},
		{"error", got.failure, want.failure},
		{"the error ends the transaction", got.escaped, want.escaped},
		{"marks (outer, inner)", got.marks, want.marks},
		{"rows", got.rows, want.rows},
	} {
		if part.got == part.want {
			fmt.Fprintf(&text, "%s, in both:%s\n", part.name, indent(part.got))
		} else {
			fmt.Fprintf(&text, "DIFFERENT %s, in the product:%s\nand in the model:%s\n", part.name, indent(part.got), indent(part.want))
		}
	}
	return text.String()
}

func indent(value any) string {
	return strings.ReplaceAll("\n"+strings.TrimSpace(fmt.Sprintf("%+v", value)), "\n", "\n    ")
}
