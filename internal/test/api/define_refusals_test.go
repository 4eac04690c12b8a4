package api_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/kv"
)

// applies is the Apply of commands whose tests are about their other methods.
type applies struct{ N int64 }

func (a applies) Apply(*quorate.Tx) (int64, error) { return a.N, nil }

type (
	valueCheck    struct{ applies }
	pointerCheck  struct{ applies }
	promotedCheck struct{ valueCheck }
	deepCheck     struct{ promotedPointerCheck }
	checkedQuery  struct{}
	// twoValidators has no method Validate, because that is ambiguous.
	twoValidators struct {
		valueCheck
		kv.Get
		validated
	}
	promotedPointerCheck struct{ pointerCheck }
	validated            struct{ M int64 }

	bothMethods      struct{ valueCheck }
	promotedValidate struct {
		valueCheck
		validated
	}
	otherCheck struct{ applies }
	// checkedField has a field with Check, which no release has called.
	checkedField struct {
		applies
		Inner valueCheck
	}
)

func (valueCheck) Check() error                        { return errors.New("Check") }
func (*pointerCheck) Check() error                     { return errors.New("Check") }
func (checkedQuery) Check() error                      { return errors.New("Check") }
func (checkedQuery) Read(*quorate.View) (int64, error) { return 0, nil }
func (validated) Validate() error                      { return nil }
func (*bothMethods) Validate() error                   { return nil }
func (otherCheck) Check(*quorate.View) error           { return errors.New("Check") }

// refusalOf returns the message with which Define refuses a part, or "".
func refusalOf(part quorate.Part) (message string) {
	defer func() {
		if p := recover(); p != nil {
			message = fmt.Sprint(p)
		}
	}()
	quorate.Define("own", part)
	return ""
}

// Releases up to v0.6.0 called Check in place of Validate. No compiler would report that it has stopped running.
func TestDefine_RefusesCheckWithoutValidate(t *testing.T) {
	for name, op := range map[string]quorate.Operation{
		"a value receiver":              quorate.Write[valueCheck]("A", ""),
		"a value receiver of a pointer": quorate.Write[*valueCheck]("A", ""),
		"a pointer receiver":            quorate.Write[pointerCheck]("A", ""),
		"a pointer":                     quorate.Write[*pointerCheck]("A", ""),
		"an embedded type":              quorate.Write[promotedCheck]("A", ""),
		"a type embedded twice":         quorate.Write[deepCheck]("A", ""),
		"a query":                       quorate.Read[checkedQuery]("A", ""),
		"an ambiguous Validate":         quorate.Write[twoValidators]("A", ""),
	} {
		if got := refusalOf(op); !strings.Contains(got, "operation A") || !strings.Contains(got, "rename it to Validate") {
			t.Errorf("%s: the refusal is %q", name, got)
		}
	}
}

func TestDefine_AcceptsACheckThatNeverRan(t *testing.T) {
	on := inmem.New(quorate.Define("own", quorate.Write[bothMethods]("A", ""), quorate.Write[promotedValidate]("B", ""),
		quorate.Write[otherCheck]("C", ""), quorate.Write[checkedField]("D", "")))
	for _, command := range []quorate.Command[int64]{bothMethods{}, promotedValidate{}, otherCheck{}, checkedField{}} {
		if _, err := quorate.Do(t.Context(), on, command); err != nil {
			t.Errorf("%T: %v", command, err)
		}
	}
}

type (
	unitless struct {
		applies
		Wait time.Duration `default:"1500000"`
	}
	unitlessPointer struct {
		applies
		Wait *time.Duration `default:"1500000"`
	}
	unitlessInside struct {
		applies
		Steps []unitless
	}
	zeroWait struct {
		applies
		Wait time.Duration `default:"0"`
	}
)

// Releases up to v0.6.0 read such a default as nanoseconds.
func TestDefine_RefusesADurationDefaultWithoutUnit(t *testing.T) {
	for name, part := range map[string]quorate.Part{
		"an argument":    quorate.Write[unitless]("A", ""),
		"a pointer":      quorate.Write[unitlessPointer]("A", ""),
		"a nested field": quorate.Write[unitlessInside]("A", ""),
		"a row":          quorate.NewTable[string, unitless]("unitless"),
	} {
		if got := refusalOf(part); !strings.Contains(got, "field Wait") || !strings.Contains(got, `write default:"1.5ms"`) {
			t.Errorf("%s: the refusal is %q", name, got)
		}
	}
	if got := refusalOf(quorate.Write[zeroWait]("A", "")); got != "" {
		t.Errorf("zero needs no unit, but the refusal is %q", got)
	}
}
