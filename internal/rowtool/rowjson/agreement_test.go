package rowjson_test

import (
	"math"
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/rowtool/rowjson"
)

type (
	firstJob struct {
		Tenant string
		Cost   int64
		Shares map[string]float64
	}
	secondJob struct {
		Customer string // renamed
		Cost     int64
		Shares   map[string]float64
		Waited   int
		Secret   string `json:"-" quorate:"store"`
	}
)

func TestAppendLine_OfARowWithMoreThanJSON_IsReadByEachReleaseUnlessEdited(t *testing.T) {
	first, _, _ := lineOf(t, firstJob{}, rowjson.ForExport)
	second, stored, _ := lineOf(t, secondJob{"glöbex", 1<<53 + 1, map[string]float64{"a": 0, "b": 1.5}, 7, "s"}, rowjson.ForExport)
	edits := []struct {
		old, new string
		agrees   bool
	}{
		{"", "", true},
		{"ö", `\u00f6`, true},
		{`{"a":0,"b":1.5}`, `{ "b": 15e-1, "a": 0.0 }`, true},
		{"glöbex", "acme", false},
		{"9007199254740993", "9007199254740992", false},
		{`"a":0,`, "", false},
		{`,"shares":{"a":0,"b":1.5}`, "", false},
		{`"cost"`, `"extra":0,"cost"`, false},
		{`"stored_row":"AQdnb`, `"stored_row":"AQdnc`, false},
	}
	for _, writer := range []rowjson.Codec{first, second} {
		for _, p := range []rowjson.Purpose{rowjson.ForExport, rowjson.ForInput} {
			line := string(writer.AppendLine([]byte(`{"table":"t"`), []byte("k"), stored, p)) + "}"
			for _, edit := range edits {
				if !strings.Contains(line, edit.old) {
					t.Fatalf("%s lacks %s", line, edit.old)
				}
				edited := strings.Replace(line, edit.old, edit.new, 1)
				fields, _, row, err := rowjson.Split([]byte(edited))
				if err != nil {
					t.Fatal(err)
				}
				for _, reader := range []rowjson.Codec{first, second} {
					if err := reader.CheckAgreement(row, fields.StoredRow, fields.RowSum); (err == nil) != edit.agrees {
						t.Errorf("%s: %v", edited, err)
					}
				}
				if err := writer.CheckAgreement(row, fields.StoredRow, ""); (err == nil) != edit.agrees {
					t.Errorf("%s, without its checksum: %v", edited, err)
				}
			}
		}
	}
	if line := string(first.AppendLine(nil, []byte("k"), stored, rowjson.ForDisplay)); !strings.Contains(line, `"row":{"tenant":"glöbex"`) {
		t.Errorf("after a rollback, the row is displayed as %s", line)
	}
	if line := string(second.AppendLine(nil, []byte("k"), stored, rowjson.ForDisplay)); strings.Contains(line, "stored_row") {
		t.Errorf("a hidden field is displayed: %s", line)
	}
}

// Exports hold the checksum, so it never changes.
func TestAppendLine_OfARowWithInfinity_HasItsFieldsAndTheReleasedChecksum(t *testing.T) {
	_, _, line := lineOf(t, firstJob{"a", 1, map[string]float64{"x": math.Inf(1)}}, rowjson.ForExport)
	if want := `{"table":"t","key":"k","row":{"tenant":"a","cost":1,"shares":{"x":"+Inf"}},"stored_row":"AQFhAgEBeAAAAAAAAPB/","row_sum":"e3026671"}`; line != want {
		t.Errorf("the line is %s, want %s", line, want)
	}
}
