package quorate_test

import (
	"context"
	"fmt"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/inmem"
)

// LocalTime is stored as its text, which includes the offset.
type LocalTime struct{ at time.Time }

func (t LocalTime) MarshalText() ([]byte, error)     { return t.at.MarshalText() }
func (t *LocalTime) UnmarshalText(text []byte) error { return t.at.UnmarshalText(text) }

type Arrive struct {
	Instant time.Time
	Local   LocalTime
}

func (b Arrive) Apply(*quorate.Tx) (string, error) {
	return b.Instant.Format(time.RFC3339) + " " + b.Local.at.Format(time.RFC3339), nil
}

// A time.Time is an instant, and always arrives in UTC. A type with marshaling methods can keep the caller's offset.
func Example_timeZone() {
	service := quorate.Define("hotel", quorate.Write[Arrive]("ARRIVE", "Announce an arrival."))
	db := inmem.New(service) // in a program, a node or a client
	at := time.Date(2027, time.March, 1, 0, 30, 0, 0, time.FixedZone("", 8*60*60))
	fmt.Println(quorate.Do(context.Background(), db, Arrive{at, LocalTime{at}}))

	call, err := service.ParseCall("ARRIVE", []byte(`{"instant":"2027-03-01T00:30:00+08:00","local":"2027-03-01T00:30:00+08:00"}`))
	fmt.Println(db.Execute(context.Background(), []quorate.Call{call})[0].Value.Text(), err)
	// Output:
	// 2027-02-28T16:30:00Z 2027-03-01T00:30:00+08:00 <nil>
	// 2027-02-28T16:30:00Z 2027-03-01T00:30:00+08:00 <nil>
}
