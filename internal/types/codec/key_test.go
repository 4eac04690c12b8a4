package codec_test

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"fmt"
	"math"
	"math/big"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"pgregory.net/rapid"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/sample"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/types/codec"
)

type keyTail struct{ Place struct{ Raw []byte } }

func compareBool(a, b bool) int {
	if a == b {
		return 0
	}
	if b {
		return -1
	}
	return 1
}

func compareWide(a, b sample.WideKey) int {
	return cmp.Or(
		strings.Compare(a.Text, b.Text), bytes.Compare(a.Raw, b.Raw), cmp.Compare(a.Tiny, b.Tiny),
		strings.Compare(a.Place.Shelf, b.Place.Shelf), cmp.Compare(a.Place.Row, b.Place.Row),
		cmp.Compare(a.Port, b.Port), compareBool(a.Yes, b.Yes), a.At.Compare(b.At), cmp.Compare(a.Wait, b.Wait),
		bytes.Compare(a.ID[:], b.ID[:]), cmp.Compare(a.Number, b.Number), cmp.Compare(a.Count, b.Count),
		cmp.Compare(a.Name, b.Name),
	)
}

func drawWide(t *rapid.T) sample.WideKey {
	return sample.WideKey{
		Text: sample.DrawText(t), Raw: []byte(sample.DrawText(t)), Tiny: rapid.Int8().Draw(t, "tiny"),
		Place: sample.KeyPlace{Shelf: sample.DrawText(t), Row: rapid.Uint32().Draw(t, "row")}, Port: rapid.Uint16().Draw(t, "port"),
		Yes: rapid.Bool().Draw(t, "yes"), At: sample.DrawTime(t), Wait: time.Duration(rapid.Int64().Draw(t, "wait")),
		ID: [3]byte([]byte(sample.DrawText(t) + "xyz")), Number: rapid.Int().Draw(t, "number"),
		Count: rapid.Uint64().Draw(t, "count"), Name: sample.KeyName(sample.DrawText(t)),
	}
}

// Encoded keys sort like the keys themselves, and decode to them. Pairs of keys begin with the same
// fields.
func TestKey_OrderOfBytes(t *testing.T) {
	table := quorate.NewTable[sample.WideKey, bool]("wide")
	seeds.Check(t, func(t *rapid.T) {
		a, b := drawWide(t), drawWide(t)
		for i := range rapid.IntRange(0, reflect.TypeFor[sample.WideKey]().NumField()).Draw(t, "alike") {
			reflect.ValueOf(&b).Elem().Field(i).Set(reflect.ValueOf(a).Field(i))
		}
		placeA, _ := sample.Stored(table, a, true)
		placeB, _ := sample.Stored(table, b, true)
		if got, want := strings.Compare(placeA, placeB), compareWide(a, b); got != want {
			t.Fatalf("%+v is %x and\n%+v is %x: compared %d, want %d", a, placeA, b, placeB, got, want)
		}
		state := inmem.State{}
		table.Put(sample.OnState(state), a, true)
		keys := sample.KeysOf(table, bridge.NewView(nil, state, core.ApplyContext{}))
		if len(keys) != 1 || compareWide(keys[0], a) != 0 {
			t.Fatalf("%+v is encoded as %x, which decodes to %+v", a, placeA, keys)
		}
	})
}

// The earliest and the latest time.Time, which counts seconds from the year 1 in 64 bits.
var (
	firstTime = time.Unix(math.MaxInt64-62_135_596_800+1, 0).UTC()
	lastTime  = time.Unix(math.MaxInt64-62_135_596_800, 999_999_999).UTC()
)

// mustSort encodes keys, which are given in order, and decodes them in the order of their bytes.
func mustSort[K any](t *testing.T, keys ...K) {
	t.Helper()
	form, err := codec.KeyOf(reflect.TypeFor[K]())
	if err != nil {
		t.Fatal(err)
	}
	var encoded [][]byte
	for i := range keys {
		encoded = append(encoded, form.Append([]byte{}, reflect.ValueOf(&keys[i]).Elem()))
	}
	slices.SortFunc(encoded, bytes.Compare)
	got := make([]K, len(keys))
	for i, key := range encoded {
		if rest, ok := form.Read(reflect.ValueOf(&got[i]).Elem(), key); !ok || len(rest) > 0 {
			t.Fatalf("the key %x cannot be decoded", key)
		}
	}
	if !reflect.DeepEqual(got, keys) {
		t.Errorf("the keys are in the order\n%v, want\n%v", got, keys)
	}
}

func TestKey_Order(t *testing.T) {
	mustSort(t, "", "\x00", "\x00\x00", "\x00\x01", "\x00\xff", "\x01", "a", "a\x00", "a\x00\x01", "a\x01", "ab", "b", "é", "\xff", "\xff\xff")
	mustSort(t, sample.KeyName("a"), sample.KeyName("b"))
	mustSort(t, []byte{}, []byte{0}, []byte{0, 1}, []byte{1}, []byte{0xff})
	mustSort(t, [2]byte{0, 1}, [2]byte{1, 0}, [2]byte{0xff, 0})
	mustSort(t, false, true)
	mustSort[int8](t, math.MinInt8, -1, 0, 1, math.MaxInt8)
	mustSort[int16](t, math.MinInt16, -256, -1, 0, 1, 255, 256, math.MaxInt16)
	mustSort[int32](t, math.MinInt32, -1, 0, 1, math.MaxInt32)
	mustSort[int64](t, math.MinInt64, -1<<32, -1, 0, 1, 1<<32, math.MaxInt64)
	mustSort(t, math.MinInt, -1, 0, 1, math.MaxInt)
	mustSort[uint8](t, 0, 1, math.MaxUint8)
	mustSort[uint16](t, 0, 1, 255, 256, math.MaxUint16)
	mustSort[uint32](t, 0, 1, math.MaxUint32)
	mustSort[uint64](t, 0, 1, 1<<32, math.MaxUint64)
	mustSort[uint](t, 0, 1, math.MaxUint)
	mustSort(t, time.Duration(math.MinInt64), -time.Nanosecond, 0, time.Nanosecond, time.Hour)
	mustSort(t, firstTime, time.Time{}, time.Time{}.Add(1),
		time.Unix(-1, 999_999_999).UTC(), time.Unix(0, 0).UTC(), time.Unix(0, 1).UTC(), time.Date(2026, 11, 23, 0, 0, 0, 0, time.UTC), lastTime)
	mustSort(t, sample.KeyPlace{Shelf: "", Row: 7}, sample.KeyPlace{Shelf: "\x00", Row: 0}, sample.KeyPlace{Shelf: "a", Row: math.MaxUint32}, sample.KeyPlace{Shelf: "a\x00", Row: 0}, sample.KeyPlace{Shelf: "ab", Row: 0})
	mustSort(t, keyTail{struct{ Raw []byte }{[]byte{0}}}, keyTail{struct{ Raw []byte }{[]byte("a")}})
}

// A time has one encoding in all time zones, with and without a monotonic clock reading.
func TestKey_TimeInAnyZone(t *testing.T) {
	table := quorate.NewTable[time.Time, bool]("moments")
	now := time.Now()
	a, _ := sample.Stored(table, now, true)
	b, _ := sample.Stored(table, now.Round(0).In(time.FixedZone("", 7200)), true)
	if a != b {
		t.Errorf("%x and %x", a, b)
	}
}

// mustRefuseKeys checks that invalid keys are refused.
func mustRefuseKeys[K any](t *testing.T, keys ...string) {
	t.Helper()
	table := quorate.NewTable[K, bool]("t")
	for _, key := range keys {
		view := bridge.NewView(nil, inmem.State{"t\x00" + key: {Value: "\x01"}}, core.ApplyContext{})
		got, refusal := sample.Panicking(func() []K { return sample.KeysOf(table, view) })
		want := fmt.Sprintf(`quorate: key {"stored_key":%q} of table t is not a %s: it is damaged, or the table had a different key type`,
			base64.StdEncoding.EncodeToString([]byte(key)), reflect.TypeFor[K]())
		if refusal != want {
			t.Errorf("%q is read as %v: %s, want %s", key, got, refusal, want)
		}
	}
}

func TestKey_Damaged(t *testing.T) {
	mustRefuseKeys[int16](t, "", "\x80", "\x80\x00\x00")
	mustRefuseKeys[uint32](t, "", "\x00\x00\x00", "\x00\x00\x00\x00\x00")
	mustRefuseKeys[bool](t, "", "\x02", "\x00\x00")
	mustRefuseKeys[[3]byte](t, "ab", "abcd")
	mustRefuseKeys[time.Time](t, "", strings.Repeat("\x80", 7), strings.Repeat("\x80", 11), strings.Repeat("\x80", 8)+"\x3b\x9a\xca\x00", strings.Repeat("\x00", 13))
	mustRefuseKeys[sample.KeyPlace](t, "", "a", "a\x00", "a\x00\x02\x00\x00\x00\x00", "a\x00\x01\x00\x00\x00", "a\x00\xff\x00\x00\x00\x00")
}

// FuzzKeys decodes arbitrary bytes as keys. They are refused with an error that names the table, or
// encode to the same bytes.
func FuzzKeys(f *testing.F) {
	wide, narrow := quorate.NewTable[sample.WideKey, bool]("w"), quorate.NewTable[sample.KeyPlace, bool]("w")
	for _, key := range []sample.WideKey{{}, {Text: "a\x00b", Raw: []byte{0xff}, Tiny: -1, At: time.Unix(0, 0), Name: "n"}} {
		place, _ := sample.Stored(wide, key, true)
		f.Add([]byte(place[len("w\x00"):]))
	}
	f.Add([]byte("a\x00\x01\x00\x00\x00\x07"))
	f.Add([]byte("a\x00"))
	f.Add([]byte(strings.Repeat("a", quorate.KeyBytesMax) + "\x00\x01\x00\x00\x00\x07"))
	f.Fuzz(func(t *testing.T, key []byte) {
		mustReadOrRefuse(t, wide, key)
		mustReadOrRefuse(t, narrow, key)
	})
}

func mustReadOrRefuse[K any](t *testing.T, table quorate.Table[K, bool], key []byte) {
	t.Helper()
	place := "w\x00" + string(key)
	view := bridge.NewView(nil, inmem.State{place: {Value: "\x01"}}, core.ApplyContext{})
	keys, refusal := sample.Panicking(func() []K { return sample.KeysOf(table, view) })
	if refusal != "" {
		if !strings.HasPrefix(refusal, "quorate: key ") || !strings.HasSuffix(refusal, "it is damaged, or the table had a different key type") {
			t.Fatalf("%x: %s", key, refusal)
		}
		return
	}
	if len(keys) != 1 {
		t.Fatalf("%x is %d keys", key, len(keys))
	}
	if len(place) > quorate.KeyBytesMax {
		return // Put refuses it
	}
	if again, _ := sample.Stored(table, keys[0], true); again != place {
		t.Fatalf("%x decodes to %+v, which is encoded as %x", place, keys[0], again)
	}
}

type (
	skippedKey struct {
		Name string
		Note string `json:"-"`
	}
	floatKey struct{ Ratio float64 }
	listKey  struct{ Names []string }
)

func TestKey_UnsupportedTypes(t *testing.T) {
	const instead = "use a string, []byte, an integer, a bool, a time or a struct of these"
	for want, key := range map[string]reflect.Type{
		`keys could differ in field prec of big.Float, which is not stored: export it, or use another type, such as a string` + sample.OrAdapt: reflect.TypeFor[big.Float](),
		`keys could differ in field Note of codec_test.skippedKey, which is not stored: export it, or use another type, such as a string`:      reflect.TypeFor[skippedKey](),
		`field Ratio: a float64 cannot be a key: ` + instead:                       reflect.TypeFor[floatKey](),
		`field Names: a []string cannot be a key: ` + instead:                      reflect.TypeFor[listKey](),
		`a pointer cannot be a key: use string`:                                    reflect.TypeFor[*string](),
		`a uintptr cannot be a key: ` + instead:                                    reflect.TypeFor[uintptr](),
		`a [0]uint8 cannot be a key: ` + instead:                                   reflect.TypeFor[[0]byte](),
		`struct {} has no fields, so all rows would have the same key: ` + instead: reflect.TypeFor[struct{}](),
	} {
		if _, err := codec.KeyOf(key); fmt.Sprint(err) != want {
			t.Errorf("got  %v\nwant %s", err, want)
		}
	}
}

// The name of a table begins its keys.
func TestKey_InvalidTableNames(t *testing.T) {
	for want, define := range map[string]func(){
		`"": a name must have 1 to 64 bytes`:                                func() { quorate.NewTable[string, bool]("") },
		`"a\x00": a name cannot contain a zero byte`:                        func() { quorate.NewCounters[string]("a\x00") },
		`"` + strings.Repeat("n", 65) + `": a name must have 1 to 64 bytes`: func() { quorate.NewCounters[string](strings.Repeat("n", 65)) },
	} {
		if _, got := sample.Panicking(func() bool { define(); return true }); got != "quorate: table "+want {
			t.Errorf("got  %s\nwant %s", got, want)
		}
	}
	quorate.NewCounters[string](strings.Repeat("n", 64))
}
