package loadgen

import (
	"bytes"
	"fmt"
	"html"
	"io"
	"math"
	"strings"
	"time"
)

// barMax is the length of the longest bar, in characters.
const barMax = 40

// writeBars draws for a terminal how many calls took how long. Each line has up to twice the latency of the one before.
func (r *Report) writeBars(w io.Writer) error {
	if !r.measured() {
		return nil
	}
	bounds := []time.Duration{time.Duration(r.histogram.Max()) * latencyUnit}
	for bounds[0]/2 >= max(time.Duration(r.histogram.Min())*latencyUnit, latencyUnit) {
		bounds = append([]time.Duration{bounds[0] / 2}, bounds...)
	}
	counts, most, line := make([]int64, len(bounds)), int64(0), 0
	for _, bar := range r.histogram.Distribution() {
		for line < len(bounds)-1 && time.Duration(bar.From)*latencyUnit > bounds[line] {
			line++
		}
		counts[line] += bar.Count
		most = max(most, counts[line])
	}
	var text bytes.Buffer
	text.WriteByte('\n')
	for i, count := range counts {
		bar := strings.Repeat("█", int(count*barMax/most))
		if bar == "" && count > 0 {
			bar = "▏"
		}
		fmt.Fprintln(&text, strings.TrimRight(fmt.Sprintf("up to %10s %11s %s", milliseconds(bounds[i]), grouped(count), bar), " "))
	}
	_, err := text.WriteTo(w)
	return err
}

// The size of the picture and the edges of its plot, in pixels.
const (
	svgWidth, svgHeight = 760, 420
	plotLeft, plotRight = 80, 730
	plotTop, plotBottom = 80, 370
)

const svgStyle = `text{font:13px system-ui,sans-serif;fill:#57606a}.title{font-size:16px;font-weight:600;fill:#1f2328}` +
	`rect{fill:#fff}line{stroke:#e1e4e8}polyline{fill:none;stroke:#2f6fed;stroke-width:2;stroke-linejoin:round}` +
	`@media(prefers-color-scheme:dark){rect{fill:#14171c}text{fill:#9aa4b1}.title{fill:#e8ecf1}line{stroke:#2a3039}polyline{stroke:#6ea2ff}}`

// WriteSVG draws the latency by percentile, as HdrHistogram does: each step to the right adds a nine, and each step
// up is ten times as long.
func (r *Report) WriteSVG(w io.Writer) error {
	nines := max(1, math.Ceil(math.Log10(float64(r.histogram.TotalCount()))))
	low := math.Floor(math.Log10(float64(max(r.histogram.Min(), 1))))
	high := max(low+1, math.Ceil(math.Log10(float64(r.histogram.Max()))))
	x := func(n float64) float64 { return plotLeft + (plotRight-plotLeft)*n/nines }
	y := func(exponent float64) float64 { return plotBottom - (plotBottom-plotTop)*(exponent-low)/(high-low) }

	var svg bytes.Buffer
	fmt.Fprintf(&svg, `<svg xmlns="http://www.w3.org/2000/svg" width="%d" height="%d" viewBox="0 0 %[1]d %[2]d" role="img">`+"\n", svgWidth, svgHeight)
	fmt.Fprintf(&svg, "<style>%s</style>\n<rect width=\"100%%\" height=\"100%%\"/>\n", svgStyle)
	fmt.Fprintf(&svg, `<text class="title" x="24" y="32">%s calls a second: p50 %s, p99 %s, max %s, %s failed</text>`+"\n", grouped(int64(r.Rate+0.5)),
		milliseconds(r.latency("p50")), milliseconds(r.latency("p99")), milliseconds(r.latency("max")), grouped(r.failures()))
	fmt.Fprintf(&svg, `<text x="24" y="54">%s; %s loop</text>`+"\n", html.EscapeString(r.work()), r.Loop)
	for exponent := low; exponent <= high; exponent++ {
		fmt.Fprintf(&svg, `<line x1="%d" x2="%d" y1="%.1f" y2="%.1[3]f"/><text x="%d" y="%.1f" text-anchor="end">%v</text>`+"\n",
			plotLeft, plotRight, y(exponent), plotLeft-10, y(exponent)+4, time.Duration(math.Round(math.Pow(10, exponent)))*latencyUnit)
	}
	for n := 0.0; n <= nines; n++ {
		fmt.Fprintf(&svg, `<line x1="%.1f" x2="%.1[1]f" y1="%d" y2="%d"/><text x="%.1[1]f" y="%[4]d" text-anchor="middle">%.*f%%</text>`+"\n",
			x(n), plotTop, plotBottom, plotBottom+22, int(max(0, n-2)), percentile(n))
	}
	svg.WriteString(`<polyline points="`)
	const points = 200
	for i := range points + 1 {
		n := nines * float64(i) / points
		latency := max(r.histogram.ValueAtPercentile(percentile(n)), r.histogram.Min(), 1)
		fmt.Fprintf(&svg, "%.1f,%.1f ", x(n), y(math.Log10(float64(latency))))
	}
	svg.WriteString("\"/>\n</svg>\n")
	_, err := svg.WriteTo(w)
	return err
}

// percentile returns that with so many nines: 90 for 1, 99.9 for 3.
func percentile(nines float64) float64 { return 100 - 100/math.Pow(10, nines) }
