package httpapi_test

import (
	"bufio"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

type parcel struct {
	Labels []int64
	Note   string
}

// parcelCount parcels make a list of several pieces.
const parcelCount = 300

// depot is a server with parcels. The first has the empty key.
type depot struct {
	*testing.T
	server   *httpapi.Server
	listener *testkit.PipeListener
	users    *auth.Users
}

func withDepot(t *testing.T, f func(d depot)) {
	synctest.Test(t, func(t *testing.T) {
		parcels := quorate.NewTable[string, parcel]("parcels")
		byLabel := quorate.NewMultiIndex(parcels, "by-label", func(_ string, p parcel) []int64 { return p.Labels })
		sizes := quorate.NewTotals(parcels, "sizes", func(key string, _ parcel) (int64, int64, bool) { return int64(len(key)), 1, true })
		n := quoratetest.NewCluster(t, quorate.Define("depot", parcels, byLabel, sizes), 1).Leader().Node()
		err := n.Update(t.Context(), func(tx *quorate.Tx) error {
			for i := range int64(parcelCount) {
				parcels.Put(tx, strings.Repeat("k", int(i)), parcel{[]int64{i % 7, i % 5}, strings.Repeat("x", 1000)})
			}
			return nil
		})
		if err != nil {
			t.Fatal(err)
		}
		users := auth.New(n, auth.Config{})
		d := depot{t, httpapi.New(httpapi.Config{Executor: n, View: n.View, Users: users, Rows: rows.New(n, users)}), testkit.NewPipeListener(), users}
		testkit.Serve(t, d.server, d.listener)
		f(d)
	})
}

// list returns the response to a query, of which only the header has been read.
func (d depot) list(query string) *http.Response {
	d.Helper()
	conn := d.listener.Dial(d.T)
	if _, err := fmt.Fprintf(conn, "POST /v1/rows/list HTTP/1.1\r\nHost: localhost\r\nContent-Length: %d\r\n\r\n%s", len(query), query); err != nil {
		d.Fatal(err)
	}
	response, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		d.Fatal(err)
	}
	return response
}

// lastLine reads the rest of a response.
func lastLine(response *http.Response) (string, error) {
	body, err := io.ReadAll(response.Body)
	text := strings.TrimSuffix(string(body), "\n")
	return text[strings.LastIndexByte(text, '\n')+1:], err
}

func TestList_EndsWithItsCount_OrIsRefused(t *testing.T) {
	withDepot(t, func(d depot) {
		for query, want := range map[string]string{
			`{"table":"parcels"}`:               `200 {"end":{"rows":300}}`,
			`{"table":"parcels","key":"none"}`:  `200 {"end":{"rows":0}}`,
			`{"table":"parcel"}`:                `404 {"error":"there is no table`,
			`{"table":"parcels","where":"x"}`:   `400 {"error":"the body must be`,
			`{"table":"parcels"}{"limit":1}`:    `400 {"error":"the body must be`,
			`{"table":"parcels","limit":"one"}`: `400 {"error":"the body must be`,
		} {
			response := d.list(query)
			if last, err := lastLine(response); !strings.HasPrefix(fmt.Sprint(response.StatusCode, " ", last), want) || err != nil {
				d.Errorf("%s: %d %.200s, %v; want %s", query, response.StatusCode, last, err, want)
			}
		}
	})
}

func TestList_AfterARevocation_EndsWithAnError(t *testing.T) {
	withDepot(t, func(d depot) {
		response := d.list(`{"table":"parcels"}`)
		if _, err := d.users.Command(d.Context(), "SETUSER", "default", "-@admin"); err != nil {
			d.Fatal(err)
		}
		time.Sleep(time.Second + 100*time.Millisecond)
		if last, err := lastLine(response); !strings.HasPrefix(last, `error: {"error":`) || !strings.Contains(last, `"forbidden"`) || err == nil {
			d.Errorf("the list ends with %.200s and %v", last, err)
		}
	})
}

func TestList_ClientsThatDoNotRead_AreBounded(t *testing.T) {
	withDepot(t, func(d depot) {
		var stalled []*http.Response
		for range 8 {
			stalled = append(stalled, d.list(`{"table":"parcels"}`))
		}
		if ninth := d.list(`{"table":"parcels"}`); ninth.StatusCode != http.StatusTooManyRequests && ninth.StatusCode != http.StatusServiceUnavailable {
			d.Errorf("a ninth list has the status %d", ninth.StatusCode)
		}
		time.Sleep(2 * time.Minute)
		stalled = append(stalled, d.list(`{"table":"parcels"}`))

		began := time.Now()
		if err := d.server.Shutdown(d.Context()); err != nil || time.Since(began) > 2*time.Second {
			d.Errorf("the stop took %v: %v", time.Since(began), err)
		}
		for _, response := range stalled {
			if last, err := lastLine(response); response.StatusCode != http.StatusOK || strings.Contains(last, `"end"`) || err == nil {
				d.Errorf("a list has the status %d, and ends with %.200s and %v", response.StatusCode, last, err)
			}
		}
	})
}

func TestTables_PagesJoinToTheList(t *testing.T) {
	withDepot(t, func(d depot) {
		for parameters, query := range map[string]string{
			"backward=true&to=kkkkkkk":           `"backward":true,"to":"kkkkkkk"`, // the last page has only the empty key
			"index=by-label&key=2&to=4":          `"index":"by-label","from":2,"to":4`,
			"index=by-label&backward=true":       `"index":"by-label","backward":true`,
			"index=by-label&equal=6":             `"index":"by-label","key":6`,
			"totals=sizes&key=280&backward=true": `"totals":"sizes","from":280,"backward":true`,
		} {
			var joined strings.Builder
			for count, next := 0, ""; ; {
				w := httptest.NewRecorder()
				d.server.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/v1/tables/parcels?limit=7&"+parameters+"&from="+next, nil))
				var page struct {
					Rows []json.RawMessage
					Next string
				}
				if json.Unmarshal(w.Body.Bytes(), &page) != nil || w.Code != http.StatusOK || count > parcelCount {
					d.Fatalf("%s after %d rows: %d %.200s", parameters, count, w.Code, w.Body)
				}
				for _, line := range page.Rows {
					fmt.Fprintf(&joined, "%s\n", line)
				}
				if count, next = count+len(page.Rows), page.Next; next == "" {
					fmt.Fprintf(&joined, `{"end":{"rows":%d}}`+"\n", count)
					break
				}
			}
			if whole, err := io.ReadAll(d.list(`{"table":"parcels",` + query + `}`).Body); string(whole) != joined.String() || err != nil {
				d.Errorf("the pages of %s have %d bytes, and the list has %d: %v", parameters, joined.Len(), len(whole), err)
			}
		}
	})
}

func TestTables_FollowTheRightsOfTheUser(t *testing.T) {
	const details = `"details":{"parcels":{"row_fields":["labels","note"],"indexes":[{"name":"by-label","multi":true}],"totals":[{"name":"sizes"}]}}`
	withDepot(t, func(d depot) {
		for _, c := range []struct{ rules, want string }{
			{"~* +@all", details},
			{"~* +@all -@admin", `"unreadable":["parcels"],"details":{"parcels":{}}`},
			{"~* +@all -@admin +@rows", `"read_only":["parcels"],` + details},
			{"~* +@all -@write", `"read_only":["parcels"],` + details},
			{"%R~table(parcels) +@all", `"read_only":["parcels"],` + details},
			{"~table(parcels) +@rows", `"read_only":["parcels"],` + details},
			{"+@rows", `"unreadable":["parcels"],` + details},
		} {
			if _, err := d.users.Command(d.Context(), strings.Fields("SETUSER default reset on nopass "+c.rules)...); err != nil {
				d.Fatal(err)
			}
			w := httptest.NewRecorder()
			d.server.Handler().ServeHTTP(w, httptest.NewRequest("GET", "/v1/tables", nil))
			if want := `{"tables":["parcels"],` + c.want + "}\n"; w.Body.String() != want {
				d.Errorf("with %s, got %swant %s", c.rules, w.Body, want)
			}
		}
	})
}
