package quoratetest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

// logging is a test that keeps its log.
type logging struct {
	testing.TB
	log *strings.Builder
}

func (l logging) Logf(format string, args ...any) { fmt.Fprintf(l.log, format+"\n", args...) }

// warningsOf returns the log of a CheckSchema that passes.
func warningsOf(t *testing.T, service *quorate.Service) string {
	l := logging{t, new(strings.Builder)}
	quoratetest.CheckSchema(l, service, newSchema(t, service).path)
	return l.log.String()
}

func TestCheckSchema_LogsIgnoredOptions(t *testing.T) {
	type line struct {
		Note  string `json:"note,omitempty"`
		Count int    `json:",omitzero"`
		Name  string `json:"string"`
	}
	type order struct {
		ID   int64 `json:"id,string"`
		Line line
	}
	const fields = ", the options in these json tags are ignored: ID (id,string), Line.Note (note,omitempty), Line.Count (,omitzero)."
	for use, service := range map[string]*quorate.Service{
		`the keys of table "a"`:      asKey[order](),
		`the rows of table "a"`:      asRow[map[string][]*order](),
		"the result of operation OP": asResult[order](),
		"the arguments of operation OP": shop(savings, quorate.Write[struct {
			order
			yields[int] `quorate:"-"`
		}]("OP", "")),
	} {
		if got := warningsOf(t, service); !strings.Contains(got, use+fields) {
			t.Errorf("for %s the log has %q", use, got)
		}
	}
	if got := warningsOf(t, kv.Service); got != "" {
		t.Errorf("for the built-in service the log has %q", got)
	}
}

// localDate is midnight east of Greenwich.
type localDate time.Time

func (d localDate) MarshalText() ([]byte, error) {
	return time.Time(d).AppendFormat(nil, time.DateOnly), nil
}

func (d *localDate) UnmarshalText(text []byte) error {
	at, err := time.ParseInLocation(time.DateOnly, string(text), time.FixedZone("east", 3600))
	*d = localDate(at)
	return err
}

func TestCheckSchema_LogsADateThatNeedsItsZone(t *testing.T) {
	for _, service := range []*quorate.Service{asKey[localDate](), asRow[localDate](), asResult[localDate]()} {
		if got := warningsOf(t, service); !strings.Contains(got, "localDate is stored without the time zone") {
			t.Errorf("the log has %q", got)
		}
	}
}
