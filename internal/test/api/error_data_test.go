package api_test

import (
	"errors"
	"fmt"
	"math"
	"math/big"
	"net"
	"net/netip"
	"reflect"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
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
		"(its marshaling methods": doorCode("1234"),
		`field "code": its`:       struct{ Code doorCode }{"1234"},
		`field "doors[1].ip": its`: struct {
			Share float32
			Doors []struct{ IP net.IP }
		}{0.9, []struct{ IP net.IP }{{}, {net.IPv4(192, 0, 2, 1)}}},
	} {
		e := errDoorLocked.With(7).With(data)
		sent := &quorate.Error{Code: e.Code, Message: e.Message}
		if !errors.Is(sent, errDoorLocked) || e.Value.Kind() != values.KindNone || !strings.Contains(e.Message, reason) || strings.Contains(e.Message, "1234") {
			t.Errorf("%s: got %s, %q, %.40v", reason, e.Code, e, e.Value)
		}
	}
}

// doorShare has a marshaler that writes the digits of its number.
type doorShare float32

func (s doorShare) MarshalJSON() ([]byte, error) {
	return strconv.AppendFloat(nil, float64(s), 'g', -1, 32), nil
}

func TestErrorWith_EveryFloat32Arrives(t *testing.T) {
	type usage struct {
		Share  float32
		Parts  []*float32
		ByName map[string][1]float32
		Own    doorShare
		Total  *big.Int
		Unset  *doorCode // nil arrives in every release
		Hidden float32   `json:"-" quorate:"store"`
	}
	r := seeds.Random(t)
	for _, f := range []float32{0.5, 0.9, 1e-45, math.MaxFloat32, r.Float32(), float32(r.NormFloat64() * 1e20)} {
		want := usage{f, []*float32{nil, &f}, map[string][1]float32{"a": {f}}, doorShare(f), big.NewInt(7), nil, f}
		var got usage
		if e := errDoorLocked.With(want); e.Value.Into(&got) != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%v: %v has %+v", f, e, got)
		}
		if e := errDoorLocked.With(f); e.Value.String() != fmt.Sprint(f) {
			t.Errorf("%v: the APIs show %v of %v", f, e.Value, e)
		}
	}
}

func TestError_IsByCodeAlone(t *testing.T) {
	err := &quorate.Error{Code: quorate.CodeUnavailable, Message: "lost", OutcomeUnknown: true}
	if !errors.Is(err, &quorate.Error{Code: quorate.CodeUnavailable}) || errors.Is(err, quorate.Errorf(quorate.CodeUnavailable, "other")) {
		t.Error("Is does not go by the code of a target without a message")
	}
}
