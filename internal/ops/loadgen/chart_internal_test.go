package loadgen

import (
	"bytes"
	"encoding/xml"
	"strings"
	"testing"
	"time"
)

func TestReport_Charts(t *testing.T) {
	calls := newRecorder()
	calls.recordLatency(time.Millisecond, 900)
	calls.recordLatency(2*time.Millisecond, 99)
	calls.recordLatency(8*time.Millisecond, 1)
	calls.Answered = 1000
	r := &Report{Mix: "<call>", Result: calls.Result, load: new(Load)}

	var bars, svg bytes.Buffer
	if err := r.writeBars(&bars); err != nil {
		t.Fatal(err)
	}
	if want := `
up to    1.00 ms         900 ████████████████████████████████████████
up to    2.00 ms          99 ████
up to    4.00 ms           0
up to    8.00 ms           1 ▏
`; bars.String() != want {
		t.Errorf("the bars are%s", &bars)
	}

	var picture struct {
		Line struct {
			Points string `xml:"points,attr"`
		} `xml:"polyline"`
		Texts []string `xml:"text"`
	}
	if err := r.WriteSVG(&svg); err != nil || xml.Unmarshal(svg.Bytes(), &picture) != nil {
		t.Fatalf("%v: %s", err, &svg)
	}
	// The line begins in the corner at 1 ms and 0 %, and is at 2 ms half way, at 96.8 %.
	points := strings.Fields(picture.Line.Points)
	if labels := strings.Join(picture.Texts[2:], " "); labels != "1ms 10ms 0% 90% 99% 99.9%" || points[0] != "80.0,370.0" || points[100] != "405.0,282.7" {
		t.Errorf("the labels are %s, the points %s and %s", labels, points[0], points[100])
	}
}
