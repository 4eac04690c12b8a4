package rowjson_test

import (
	"fmt"
	"math"
	"math/rand/v2"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/internal/rowtool/rowjson"
	"github.com/quorate/quorate/internal/types/codec"
)

// phase is an enumeration whose text loses the values above 2.
type phase int

var phaseNames = []string{"new", "running", "done"}

func (p phase) MarshalText() ([]byte, error) { return []byte(phaseNames[min(uint(p), 2)]), nil }

func (p *phase) UnmarshalText(text []byte) error {
	for i, name := range phaseNames {
		if name == string(text) {
			*p = phase(i)
			return nil
		}
	}
	return fmt.Errorf("%q is no phase", text)
}

// lowered changes what it reads.
type lowered string

func (l *lowered) UnmarshalText(text []byte) error {
	*l = lowered(strings.ToLower(string(text)))
	return nil
}

type plainRow struct {
	Scope
	Text   string
	Bytes  []byte
	Digest [2]byte
	Small  int8
	Large  uint64
	Flag   bool
	At     time.Time
	Wait   time.Duration
	Nested struct{ Maybe *Scope }
	Labels map[string][]int64
	Counts map[int32]*string
	Pair   [2]string
	Set    map[string]struct{}
	Marker *struct{}
}

type optionsRow struct {
	ID    int64     `json:"id,string"`
	Note  string    `json:"note,omitempty" default:"none"`
	At    time.Time `json:"at,omitzero"`
	Inner Scope     `json:"inner,omitzero"`
	List  *[]string `json:"list,omitempty"`
	Ratio float64   `json:"ratio,omitempty"`
}

type ownJSONRow struct {
	Phases []phase
	Name   lowered
}

// fillRandomly sets a value, often to something at the edge of what JSON can express.
func fillRandomly(random *rand.Rand, v reflect.Value) {
	texts := []string{"a", "B", "null", "7", "\xff", "\x00\"\\\n", "é\u2028", `{"base64":"/w=="}`, "NaN", " "}
	numbers := []int64{1, 2, 3, -1, 1<<53 + 1, math.MaxInt64, math.MinInt64}
	floats := []float64{0.1, 1e21, -3, 5e-324, math.MaxFloat32, math.Inf(1), math.NaN(), math.Copysign(0, -1), random.NormFloat64()}
	seconds := []int64{0, 1, -62_167_219_200, -62_167_219_201, 253_402_300_799, 253_402_300_800, random.Int64N(4e9)}
	switch kind := v.Kind(); {
	case random.IntN(5) == 0:
	case v.Type() == reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(seconds[random.IntN(len(seconds))], random.Int64N(2)*random.Int64N(1e9))))
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(texts[random.IntN(len(texts))])
	case v.CanInt():
		v.SetInt(numbers[random.IntN(len(numbers))])
	case v.CanUint():
		v.SetUint(uint64(numbers[random.IntN(len(numbers))]))
	case v.CanFloat():
		v.SetFloat(floats[random.IntN(len(floats))])
	case kind == reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
		fillRandomly(random, v.Elem())
	case kind == reflect.Map:
		key, element := reflect.New(v.Type().Key()).Elem(), reflect.New(v.Type().Elem()).Elem()
		fillRandomly(random, key)
		fillRandomly(random, element)
		v.Set(reflect.MakeMap(v.Type()))
		v.SetMapIndex(key, element)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fillRandomly(random, v.Field(i))
		}
	default:
		if kind == reflect.Slice {
			v.Set(reflect.MakeSlice(v.Type(), 1+random.IntN(2), 2))
		}
		for i := range v.Len() {
			fillRandomly(random, v.Index(i))
		}
	}
}

func TestDirect_WritesWhatTheCodecWrites(t *testing.T) {
	seed := rand.Uint64()
	t.Log("seed", seed)
	random := rand.New(rand.NewPCG(seed, 0))
	for _, types := range [][2]any{
		{"", plainRow{}}, {eventKey{}, optionsRow{}}, {phase(0), ownJSONRow{}}, {lowered(""), float32(0)}, {[]byte{}, []float64{}},
		{time.Time{}, new(Scope)}, {uint64(0), struct{}{}}, {[2]byte{}, map[string]time.Duration{}},
	} {
		keyType, rowType := reflect.TypeOf(types[0]), reflect.TypeOf(types[1])
		keyPlan, keyErr := codec.KeyOf(keyType)
		rowPlan, rowErr := codec.RowOf(rowType)
		if keyErr != nil || rowErr != nil {
			t.Fatal(keyErr, rowErr)
		}
		table := rowjson.Typed(keyType, rowType, keyPlan, rowPlan)
		for _, p := range []rowjson.Purpose{rowjson.ForExport, rowjson.ForDisplay, rowjson.ForInput} {
			direct, writeKey, written := rowjson.NewDirect(table, p), rowjson.KeyWriter(keyType, keyPlan, p), 0
			for i := 0; i < 300 && direct != nil; i++ {
				k, v := reflect.New(keyType).Elem(), reflect.New(rowType).Elem()
				fillRandomly(random, k)
				fillRandomly(random, v)
				var unknown []byte
				if random.IntN(10) == 0 {
					unknown = []byte{7}
				}
				key := keyPlan.Append(nil, k)
				stored, err := rowPlan.Append(nil, v, unknown)
				if err != nil {
					t.Fatal(err)
				}
				if got, want := writeKey(nil, key), table.AppendKey(nil, key, p); string(got) != string(want) {
					t.Fatalf("purpose %d:\n got %s\nwant %s", p, got, want)
				}
				got, ok := direct.AppendLine(nil, key, stored)
				if want := table.AppendLine(nil, key, stored, p); ok && string(got) != string(want) {
					t.Fatalf("purpose %d:\n got %s\nwant %s", p, got, want)
				}
				if ok {
					written++
				}
			}
			if written == 0 {
				t.Errorf("for purpose %d, no %s was written directly", p, rowType)
			}
		}
	}
}
