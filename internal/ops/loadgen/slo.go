package loadgen

import (
	"errors"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/quorate/quorate/internal/text/notation"
)

// objective is a bound of a metric: rate, errors, or a latency.
type objective struct {
	text   string // without spaces
	metric string
	sign   string  // <, <=, > or >=
	bound  float64 // calls a second, percent, or nanoseconds
}

var (
	objectiveForm = regexp.MustCompile(`^(p[0-9.]+|mean|max|errors|rate)([<>]=?)([0-9.]+)(.*)$`)
	errObjective  = errors.New("write it as p50, p99.9, mean or max with a duration, as in p99<10ms; as errors<0.1%; or as rate>10000")
)

func parseObjectives(words []string) (all []objective, err error) {
	for _, word := range words {
		o, ok := parseObjective(strings.ReplaceAll(word, " ", ""))
		if !ok {
			return nil, fmt.Errorf("%.40q: %w", word, errObjective)
		}
		all = append(all, o)
	}
	return all, nil
}

func parseObjective(text string) (o objective, ok bool) {
	parts := objectiveForm.FindStringSubmatch(text)
	if parts == nil {
		return o, false
	}
	o = objective{text: text, metric: parts[1], sign: parts[2]}
	number, unit := parts[3], parts[4]
	upper := o.sign[0] == '<'
	var err error
	switch o.metric {
	case "rate":
		o.bound, err = strconv.ParseFloat(number, 64)
		return o, err == nil && !upper && unit == ""
	case "errors":
		o.bound, err = strconv.ParseFloat(number, 64)
		return o, err == nil && upper && unit == "%"
	case "mean", "max":
	default:
		if percent, err := strconv.ParseFloat(o.metric[1:], 64); err != nil || percent <= 0 || percent > 100 {
			return o, false
		}
	}
	d, err := notation.Duration(number + unit)
	o.bound = float64(d)
	return o, err == nil && upper && d > 0
}

// verdict is the result of an objective.
type verdict struct {
	Objective string `json:"objective"`
	Measured  string `json:"measured,omitempty"` // empty if there is nothing to measure
	Met       bool   `json:"met"`
}

// String returns what was measured.
func (v verdict) String() string {
	if v.Measured == "" {
		return "not measured"
	}
	return "it was " + v.Measured
}

// judge compares the result with an objective. Without a reply there are no latencies, and the
// objective is missed.
func (r *Result) judge(o objective) verdict {
	v := verdict{Objective: o.text}
	var value float64
	switch ended := r.Answered + r.failures(); o.metric {
	case "rate":
		value = r.Rate
		v.Measured = fmt.Sprintf("%.1f", value)
	case "errors":
		if ended == 0 {
			return v
		}
		value = 100 * float64(r.failures()) / float64(ended)
		v.Measured = fmt.Sprintf("%.3g%%", value)
	default:
		if !r.measured() {
			return v
		}
		value = float64(r.latency(o.metric))
		v.Measured = milliseconds(time.Duration(value))
	}
	switch o.sign {
	case "<":
		v.Met = value < o.bound
	case "<=":
		v.Met = value <= o.bound
	case ">":
		v.Met = value > o.bound
	case ">=":
		v.Met = value >= o.bound
	}
	return v
}
