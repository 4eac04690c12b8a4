package api_test

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

// A node stores the rows of tables in order, and still has them after a restart.
var (
	stays  = quorate.NewTable[stayKey, stay]("stays")
	nights = quorate.NewCounters[string]("nights")
)

type (
	stayKey struct {
		Hotel string
		From  time.Time
	}
	stay struct {
		Guest  string
		Nights int64
	}
)

// Book books a stay. A stay that is only held expires.
type Book struct {
	Hotel, Guest string
	Day, Nights  int64
	Held         bool
}

func dayOf(day int64) time.Time { return time.Unix(0, 0).UTC().AddDate(0, 0, int(day)) }

// Apply implements quorate.Command.
func (b Book) Apply(tx *quorate.Tx) (int64, error) {
	key, row := stayKey{b.Hotel, dayOf(b.Day)}, stay{b.Guest, b.Nights}
	if b.Held {
		stays.PutWithExpiry(tx, key, row, tx.Now().Add(time.Minute))
	} else {
		stays.Put(tx, key, row)
	}
	return nights.Add(tx, b.Hotel, b.Nights), nil
}

// Stays returns the guests of a hotel from a given day on.
type Stays struct {
	Hotel string
	Day   int64
}

// Read implements quorate.Query.
func (s Stays) Read(view *quorate.View) ([]string, error) {
	n, _ := nights.Get(view, s.Hotel)
	list := []string{fmt.Sprint(n)}
	for key, row := range stays.Range(view, quorate.PrefixFields(stayKey{Hotel: s.Hotel}, 1), quorate.From(stayKey{s.Hotel, dayOf(s.Day)})) {
		list = append(list, fmt.Sprint(row.Guest, key.From.Unix()/86400))
	}
	return list, nil
}

func TestTable_OnANode(t *testing.T) {
	service := quorate.Define("hotels", stays, nights, quorate.Write[Book]("BOOK", ""), quorate.Read[Stays]("STAYS", ""))
	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, service, 1)
		n := c.Leader()
		mustFind := func(want string) {
			t.Helper()
			got, err := quorate.Ask(t.Context(), n, Stays{"sea", -1})
			if err != nil || strings.Join(got, " ") != want {
				t.Errorf("got %v, %v, want %s", got, err, want)
			}
		}
		for _, b := range []Book{
			{"sea", "eve", 7, 2, false}, {"sea", "ann", -1, 1, false}, {"sea", "bob", 0, 3, true},
			{"se", "no", 0, 1, false}, {"sea\x00", "no", 0, 1, false}, {"sea", "old", -300, 1, false},
		} {
			if _, err := quorate.Do(t.Context(), n, b); err != nil {
				t.Fatal(err)
			}
		}
		mustFind("7 ann-1 bob0 eve7")
		time.Sleep(2 * time.Minute)
		mustFind("7 ann-1 eve7")
		c.Stop(n)
		c.Start(n)
		mustFind("7 ann-1 eve7")
	})
}
