package api_test

import (
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/values"
)

var errDoorLocked = quorate.Errorf("locked", "the door is locked")

type doorHolder struct {
	Name  string
	Since time.Time
	From  netip.Addr
}

type lockDoor struct {
	Holder doorHolder
	Early  bool
}

func (l lockDoor) Validate() error {
	if l.Early {
		return errDoorLocked.With(l.Holder)
	}
	return nil
}

func (l lockDoor) Apply(*quorate.Tx) (bool, error) {
	return false, fmt.Errorf("hall: %w", errDoorLocked.With(l.Holder))
}

func TestErrorWith_ReachesTheCaller(t *testing.T) {
	db := inmem.New(quorate.Define("doors", quorate.Write[lockDoor]("LOCK", "")))
	want := doorHolder{"ann", time.Unix(7, 0).UTC(), netip.MustParseAddr("192.0.2.1")}
	for attempt, early := range []bool{true, false, false} { // the last reply is cached
		_, err := quorate.Do(t.Context(), db, lockDoor{want, early}, quorate.Once("id"))
		var got doorHolder
		if e, ok := errors.AsType[*quorate.Error](err); !ok || !errors.Is(e, errDoorLocked) || e.Value.Into(&got) != nil || got != want {
			t.Errorf("attempt %d: %v has %+v", attempt, err, got)
		}
	}
	if errDoorLocked.Value.Kind() != values.KindNone {
		t.Errorf("the shared error has %v", errDoorLocked.Value)
	}
}

type doorCode string

func (doorCode) MarshalText() ([]byte, error) { return []byte("***"), nil }

func TestErrorWith_DropsWhatCannotArrive(t *testing.T) {
	type ring struct{ Next *ring }
	endless := new(ring)
	endless.Next = endless
	for reason, data := range map[string]any{
		"over the limit of 65536": strings.Repeat("x", 64<<10),
		"chan":                    make(chan int),
		"ring":                    endless,
		"year 10000":              time.Date(10000, 1, 1, 0, 0, 0, 0, time.UTC),
		"marshaling methods":      struct{ Code doorCode }{"1234"},
	} {
		e := errDoorLocked.With(7).With(data)
		sent := &quorate.Error{Code: e.Code, Message: e.Message}
		if !errors.Is(sent, errDoorLocked) || e.Value.Kind() != values.KindNone || !strings.Contains(e.Message, reason) {
			t.Errorf("%s: got %s, %q, %.40v", reason, e.Code, e, e.Value)
		}
	}
}
