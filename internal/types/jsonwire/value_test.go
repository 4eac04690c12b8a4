package jsonwire_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"runtime"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/internal/types/jsonwire"
)

// checkAgainstStandard compares ParseObject with encoding/json, for an object whose only member is the text.
func checkAgainstStandard(t *testing.T, text string) {
	t.Helper()
	body := []byte(`{"v":` + text + `}`)
	object, err := jsonwire.ParseObject(body)
	var want string
	if errSyntax := json.Unmarshal(body, new(json.RawMessage)); !utf8.Valid(body) {
		want = "the body is not valid UTF-8"
	} else if errSyntax != nil {
		want = "the body is not JSON: " + errSyntax.Error()
	}
	if err != nil || want != "" {
		if err == nil || err.Error() != want {
			t.Fatalf("%.200q: got the error %v, want %q", body, err, want)
		}
		return
	}
	defer object.Release()
	checkParts(t, object, 8)
}

// checkParts compares the parts of a value with the tokens of encoding/json, down to some depth.
func checkParts(t *testing.T, v jsonwire.Value, depth int) {
	if v.Raw[0] == '"' {
		checkText(t, v)
	}
	if v.Raw[0] != '{' && v.Raw[0] != '[' || depth == 0 {
		return
	}
	isObject, open := v.Raw[0] == '{', v.Elements
	if isObject {
		open = v.Members
	}
	parts, err := open()
	if err != nil {
		t.Fatalf("%.200s: %v", v.Raw, err)
	}
	standard := json.NewDecoder(bytes.NewReader(v.Raw))
	_, _ = standard.Token() // the bracket
	for range parts.Len {
		var part jsonwire.Value
		if isObject {
			var name []byte
			want, _ := standard.Token()
			if name, part, err = parts.NextMember(); err != nil && strings.ContainsRune(want.(string), utf8.RuneError) {
				return // an unpaired surrogate
			}
			if err != nil || string(name) != want {
				t.Fatalf("%.200s: got the name %q, %v, want %q", v.Raw, name, err, want)
			}
		} else {
			part = parts.Next()
		}
		var want json.RawMessage
		if err := standard.Decode(&want); err != nil || !bytes.Equal(part.Raw, want) {
			t.Fatalf("%.200s: got the part %.200s, want %.200s, %v", v.Raw, part.Raw, want, err)
		}
		checkParts(t, part, depth-1)
	}
	if standard.More() {
		t.Fatalf("%.200s has more than %d parts", v.Raw, parts.Len)
	}
}

func checkText(t *testing.T, v jsonwire.Value) {
	var want string
	_ = json.Unmarshal(v.Raw, &want) // the value is valid
	// encoding/json makes one more replacement character of each unpaired surrogate.
	given := bytes.Count(v.Raw, []byte("\uFFFD")) + bytes.Count(bytes.ToLower(bytes.ReplaceAll(v.Raw, []byte(`\\`), []byte("-"))), []byte(`\ufffd`))
	isLossy := strings.Count(want, "\uFFFD") > given
	if got, err := jsonwire.Text(v.Raw); (err != nil) != isLossy || err == nil && got != want {
		t.Fatalf("%s is %q, %v, want %q", v.Raw, got, err, want)
	}
	if got, ok := v.Verbatim(); ok == bytes.Contains(v.Raw, []byte(`\`)) || ok && string(got) != want {
		t.Fatalf("%s is verbatim %q, %t", v.Raw, got, ok)
	}
}

var (
	stringPieces = []string{"a", "key", " ", "é", "訂", "😀", "\x7f", "\uFFFD", `\"`, `\\`, `\/`, `\b\f\n\r\t`, `\u0041`, `\u00E9`, `\u0000`, `\ufffd`, `\ud83d\ude00`, `\ud83d`, `\ude00`, "]},:"}
	scalars      = []string{"0", "-0", "7", "-12", "1.5", "0.25e-3", "1E+9", "10e2", "true", "false", "null"}
	damages      = []string{"", "", `"`, `\`, ",", ":", "[", "]", "{", "}", "0", "-", "+", ".", "e", " ", "\n", "\x00", "\x1f", "\xff", "\xc3", "\xed\xa0\x80", `\u12`, `\x`, "nul", "\f"}
)

func randomJSON(r *rand.Rand, depth int) string {
	pick := func(list ...string) string { return list[r.IntN(len(list))] }
	space := func() string { return pick("", "", "", " ", "\r\n\t") }
	text := func() string {
		var content string
		for range r.IntN(4) {
			content += pick(stringPieces...)
		}
		return `"` + content + `"`
	}
	kind := r.IntN(2 + min(depth, 2))
	if kind < 2 {
		return []string{text(), pick(scalars...)}[kind]
	}
	parts := make([]string, r.IntN(4))
	for i := range parts {
		if parts[i] = space() + randomJSON(r, depth-1) + space(); kind == 3 {
			parts[i] = space() + text() + space() + ":" + parts[i]
		}
	}
	return "[{"[kind-2:kind-1] + strings.Join(parts, ",") + space() + "]}"[kind-2:kind-1]
}

func TestParseObject_AgreesWithEncodingJSON(t *testing.T) {
	r := seeds.Random(t)
	for range testkit.Size(20_000, 1_000_000) {
		text := randomJSON(r, 5)
		for range r.IntN(3) {
			at := r.IntN(len(text) + 1)
			text = text[:at] + damages[r.IntN(len(damages))] + text[min(at+r.IntN(2), len(text)):]
		}
		checkAgainstStandard(t, text)
	}
}

func FuzzParseObject(f *testing.F) {
	f.Add(`[1,{"a":"\ud83d\ude00","b":[]},-0.5e+3,null]`)
	f.Add(`1,"v":"\xff"`)
	f.Fuzz(func(t *testing.T, text string) {
		if len(text) < jsonwire.CountMax {
			checkAgainstStandard(t, text)
		}
	})
}

func TestParseObject_Errors(t *testing.T) {
	for body, want := range map[string]string{
		" \n": "the body is empty: send a JSON object", "[]": "the body is not a JSON object", "7": "the body is not a JSON object",
		"{} {}": "the body is not JSON: invalid character '{' after top-level value", `{"a":`: "the body is not JSON: unexpected end of JSON input",
		`{"a":"\`: "the body is not JSON: ", "{,\xff": "the body is not valid UTF-8",
	} {
		if _, err := jsonwire.ParseObject([]byte(body)); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%q: got %v, want %s", body, err, want)
		}
	}
}

func TestParseObject_Depth_IsThatOfEncodingJSON(t *testing.T) {
	for depth := 9_998; depth <= 10_001; depth++ {
		checkAgainstStandard(t, strings.Repeat("[", depth)+strings.Repeat("]", depth))
		checkAgainstStandard(t, strings.Repeat(`{"a":`, depth)+"1"+strings.Repeat("}", depth))
	}
}

func listOf(count int, element string) string {
	return "[" + strings.Repeat(element+",", count-1) + element + "]"
}

// The index of such a text is full, at one level or at several.
func TestParseObject_ManyValues(t *testing.T) {
	checkAgainstStandard(t, listOf(60_000, `{"a":1,"b":[2]}`)+`,"after":{"c":[3]}`)
	checkAgainstStandard(t, `[0,`+listOf(6, listOf(50_000, "1"))+`,{"c":[3]}]`)
}

func TestParseObject_TooManyParts(t *testing.T) {
	for _, count := range []int{jsonwire.CountMax, jsonwire.CountMax + 1, 5 * jsonwire.CountMax} {
		var members strings.Builder
		for i := range count {
			fmt.Fprintf(&members, `,"%d":[%d]`, i, i)
		}
		fields, errObject := jsonwire.Object([]byte("{" + members.String()[1:] + "}"))
		list, errList := jsonwire.List([]byte(listOf(count, "[1,2,3,4]")))
		if count > jsonwire.CountMax {
			if !errors.Is(errObject, jsonwire.ErrCount) || !errors.Is(errList, jsonwire.ErrCount) {
				t.Errorf("%d parts: %v, and %v", count, errObject, errList)
			}
		} else if string(fields["65535"]) != "[65535]" || len(list) != count || string(list[count-1]) != "[1,2,3,4]" {
			t.Errorf("got %d fields, %v, and %d elements, %v", len(fields), errObject, len(list), errList)
		}
	}
}

func TestParseObject_Memory_DoesNotGrowWithTheText(t *testing.T) {
	body := []byte(`{"v":` + listOf(80, listOf(50_000, "0")) + `}`) // four million spans would take 80 MB
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	_, err := jsonwire.ParseObject(body)
	runtime.ReadMemStats(&after)
	if allocated := after.TotalAlloc - before.TotalAlloc; err != nil || allocated > 40<<20 {
		t.Errorf("allocated %d bytes in total: %v", allocated, err)
	}
}

func TestAppendIfText_WritesAsEncodingJSON(t *testing.T) {
	r := seeds.Random(t)
	pieces := []string{"a", "/", "<&>", `"`, `\`, "é", "😀", "\u2028", "\u2029", "\uFFFD", "\xff", "\xe2\x80", `{"base64":"`, "/w==", `"}`}
	var texts []string
	for range testkit.Size(5_000, 200_000) {
		var text string
		for range r.IntN(5) {
			text += []string{pieces[r.IntN(len(pieces))], string(rune(r.IntN(utf8.RuneSelf)))}[r.IntN(4)/3]
		}
		texts = append(texts, text)
	}
	// Plain bytes are checked eight at a time, so each byte also stands at each position among bytes next to those with an escape.
	for c := range 256 {
		for position := range 19 {
			text := []byte(" !#[]~\x7f !#[]~\x7f !#[]")
			text[position] = byte(c)
			texts = append(texts, string(text))
		}
	}
	for _, text := range texts {
		standard := func(text string) string {
			var written strings.Builder
			encoder := json.NewEncoder(&written)
			encoder.SetEscapeHTML(false)
			_ = encoder.Encode(text) // every string has a form
			return "before" + strings.TrimSuffix(written.String(), "\n")
		}
		want := "before"
		if utf8.ValidString(text) {
			want = standard(text)
		}
		if got, isText := jsonwire.AppendIfText([]byte("before"), text); string(got) != want || isText != utf8.ValidString(text) {
			t.Fatalf("%q is written as %s, %t, want %s", text, got, isText, want)
		}
		if got, want := jsonwire.AppendName([]byte("before"), text), standard(jsonwire.NameOfKey(text)); string(got) != want {
			t.Fatalf("the key %q is named %s, want %s", text, got, want)
		}
	}
}
