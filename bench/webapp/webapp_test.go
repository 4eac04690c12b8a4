package main

import (
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate/bench/internal/cluster"
	"github.com/quorate/quorate/bench/internal/member"
	"github.com/quorate/quorate/bench/internal/webshop"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) {
	if status, is := member.Main(); is {
		os.Exit(status)
	}
	os.Exit(m.Run())
}

// Every load runs on both systems, which must give the same answers and end with the acknowledged orders.
func TestMeasureRun(t *testing.T) {
	p, err := parse([]string{"-quick", "-rows", "2000", "-seconds", "0.02"})
	if err != nil {
		t.Fatal(err)
	}
	p.folder = t.TempDir()
	var all results
	if err := measureRun(t.Context(), p, 0, &all); errors.Is(err, cluster.ErrNoPostgres) {
		testkit.SkipMissing(t, "%v", err)
	} else if err != nil {
		t.Fatal(err)
	}
	page := all.markdown()
	for _, l := range loadsMatching(p.Only) {
		if !strings.Contains(page, "\n| "+l.name+" | ") {
			t.Errorf("the report lacks %q:\n%s", l.name, page)
		}
	}
}

func TestCompareAnswers(t *testing.T) {
	parse := func(bodies ...string) (answers []answer) {
		for _, body := range bodies {
			var a answer
			if err := json.Unmarshal([]byte(body), &a); err != nil {
				t.Fatal(err)
			}
			answers = append(answers, a)
		}
		return answers
	}
	const page, refusal = `{"value":{"keys":[2,1],"next":"a"},"revision":7}`, `{"error":"no","code":"id_reused"}`
	for name, c := range map[string]struct {
		theirs []answer
		agree  bool
	}{
		"another cursor and message": {parse(`{"value":{"next":"b","keys":[2,1]}}`, `{"error":"never","code":"id_reused"}`), true},
		"another order":              {parse(`{"value":{"keys":[1,2],"next":"a"}}`, refusal), false},
		"another code":               {parse(page, `{"error":"no","code":"conflict"}`), false},
		"an answer less":             {parse(page), false},
	} {
		if err := compareAnswers(parse(page, refusal), c.theirs); (err == nil) != c.agree {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}

func TestCaller_TakesTheInstancesInTurn(t *testing.T) {
	var addrs []string
	for _, name := range []string{"a", "b", "c"} {
		instance := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.Write([]byte(name)) }))
		t.Cleanup(instance.Close)
		addrs = append(addrs, instance.Listener.Addr().String())
	}
	c, err := dial(t.Context(), addrs, 4)
	if err != nil {
		t.Fatal(err)
	}
	var got string
	for range 4 {
		body, err := c.succeed(request{path: "/"})
		if err != nil {
			t.Fatal(err)
		}
		got += string(body)
	}
	if got != "bcab" {
		t.Errorf("got the instances %q, want bcab", got)
	}
}

func TestTraffic_RetryRepeatsAnOrder(t *testing.T) {
	tr := traffic{data: webshop.Data{Orders: 1000}, retried: 2}
	placed := []request{tr.place(), tr.place(), tr.place()}
	if placed[0].key == placed[1].key || placed[0].body == placed[1].body {
		t.Errorf("two orders share a key or their items: %v", placed)
	}
	for range 20 {
		if retry := tr.retry(); !slices.Contains(placed[:tr.retried], retry) {
			t.Fatalf("the retry %v is not among %v", retry, placed[:tr.retried])
		}
	}
}

func TestComparison_IsTheMedianOfRuns(t *testing.T) {
	turns := func(ours, theirs int) round {
		return round{onQuorate: {ours, time.Second, time.Millisecond}, onPostgres: {theirs, time.Second, 2 * time.Millisecond}}
	}
	var all results
	all.add("load", []round{turns(10, 10), turns(40, 20), turns(900, 10)}) // the ratios are 1, 2 and 90
	all.add("load", []round{turns(50, 10)})
	all.add("load", []round{turns(30, 10)})
	want := []string{"load", "40.0", "10.0", "3.00 (2.00 to 5.00)", "25.0", "200"}
	if got := all.Loads[0].row(); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
