package textfile_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"io"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/text/textfile"
)

func readRecords(r io.Reader, bytesMax int) (objects []string, lines []int, err error) {
	records := textfile.NewRecords(r, bytesMax)
	for {
		object, err := records.Next()
		if err == io.EOF {
			return objects, lines, nil
		}
		if err != nil {
			return objects, lines, err
		}
		objects = append(objects, string(object))
		lines = append(lines, records.Line())
	}
}

func randomObject(random *rand.Rand, depth int) map[string]any {
	words := []string{"", "}", "{", `"`, `\`, `\"`, "],[", "\r\n", "ж😀"}
	object := make(map[string]any)
	for range random.IntN(4) {
		var value any = words[random.IntN(len(words))]
		if depth > 0 && random.IntN(2) == 0 {
			value = []any{randomObject(random, depth-1), randomObject(random, depth-1)}
		}
		object[words[random.IntN(len(words))]] = value
	}
	return object
}

func TestRecords_AnyLayoutGivesTheSameObjects(t *testing.T) {
	random := rand.New(rand.NewPCG(2, 2))
	for round := range 20 {
		var want []map[string]any
		var compact, indented []string
		for range 1 + random.IntN(4) {
			object := randomObject(random, 2)
			line, _ := json.Marshal(object)
			lines, _ := json.MarshalIndent(object, "", "\t")
			want = append(want, object)
			compact = append(compact, string(line))
			indented = append(indented, string(lines))
		}
		for _, text := range []string{
			strings.Join(compact, "\n"),
			strings.Join(compact, ""),
			"\r\n " + strings.Join(compact, " \r\n\r\n\ufeff") + "\r\n\x1a",
			strings.Join(indented, "\n") + "\n",
			"[" + strings.Join(compact, ",") + "]",
			strings.ReplaceAll("[\n"+strings.Join(indented, ",\n")+"\n]\n[]", "\n", "\r\n"),
		} {
			for name, content := range testkit.Encodings(text) {
				objects, _, err := readRecords(iotest.HalfReader(bytes.NewReader(content)), 1<<20)
				var got []map[string]any
				err = errors.Join(err, json.Unmarshal([]byte("["+strings.Join(objects, ",")+"]"), &got))
				if err != nil || !reflect.DeepEqual(got, want) {
					t.Fatalf("round %d, %s: %q gives %q, %v", round, name, text, objects, err)
				}
			}
		}
	}
}

func TestRecords_Line(t *testing.T) {
	for _, end := range []string{"\n", "\r\n", "\r"} {
		text := strings.ReplaceAll("\n{}\n\n{\n\"a\":1\n} {}\n{}", "\n", end)
		_, lines, err := readRecords(iotest.OneByteReader(strings.NewReader(text)), 100)
		if want := []int{2, 4, 6, 7}; err != nil || !slices.Equal(lines, want) {
			t.Errorf("%q: lines %v, %v; want %v", text, lines, err, want)
		}
	}
}

func TestRecords_Errors(t *testing.T) {
	const bytesMax = 20
	for text, want := range map[string]string{
		"{}\nkey,value":             "line 2: expected a JSON object, found 'k'; write one object per line",
		"{}\n[[{}]]":                "line 2: expected a JSON object, found '['",
		"{},\n{}":                   "line 1: expected a JSON object, found ','",
		"{}\n{\"a\":\"b\n{}":        "line 2: the JSON object is incomplete",
		"{}\n{\"a\":1\n{}\n{}":      "line 2: the JSON object is incomplete",
		"{}\n{\"a\":{}":             "line 2: the JSON object is incomplete",
		"[\n{},\n":                  "line 3: the array that begins on line 1 has no closing bracket",
		"{}\n{\"a\":\"caf\xe9\"}":   "line 2: the text is not valid UTF-8; save it as UTF-8",
		"{}\n\xff\xfe{\x00":         "line 2: the text is not valid UTF-8",
		"{}\n{\x00}\x00":            "line 2: the text has a NUL byte; save it as UTF-8",
		"\xff\xfe{\x00}\x00\n\x00{": "line 2: the UTF-16 text has a broken character",
		`{"a":"123456789012"}{"a":1234567890123456}`: "line 1: the JSON object is over the limit of 20 bytes, which grows with the size limit (--size-limit)",
	} {
		objects, _, err := readRecords(strings.NewReader(text), bytesMax)
		_, ok := errors.AsType[*textfile.LineError](err)
		if len(objects) != 1 || !ok || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %q, %v; want one object and %q", text, objects, err, want)
		}
	}
}
