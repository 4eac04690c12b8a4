package readindex

import "time"

const (
	// roundsPerTrip is how many rounds begin in one round trip, at most. A read then waits for its round for a
	// thirty-second of a round trip on average.
	roundsPerTrip = 16
	// roundsMax is the maximum number of rounds in flight. It leaves room for rounds that take twice the round trip.
	roundsMax = 2 * roundsPerTrip
	// paceMin is the shortest time between the beginnings of overlapping rounds. A round costs the nodes about 50 µs of
	// processor time, so rounds take at most a tenth of a processor. If the round trip is less than twice as long,
	// rounds do not overlap: fewer and larger ones then serve more reads.
	paceMin = 500 * time.Microsecond
	// tripPeriod is how long a measurement of the round trip counts: for one or two of these periods.
	tripPeriod = 200 * time.Millisecond
)

// pacer derives the time between overlapping rounds from the round trip. It takes the fastest recent round for the
// round trip, because slower ones have waited for a processor or a disk, and more rounds would not help with that.
type pacer struct {
	// began is when the current period began; zero before the first measurement.
	began time.Time
	// current and previous are the durations of the fastest round in this period and in the one before.
	current, previous time.Duration
}

// add notes a successful round.
func (p *pacer) add(asked time.Time, took time.Duration) {
	switch age := asked.Sub(p.began); {
	case age >= 2*tripPeriod:
		p.began, p.current, p.previous = asked, took, took
	case age >= tripPeriod:
		p.began, p.current, p.previous = asked, took, p.current
	default:
		p.current = min(p.current, took)
	}
}

// pace returns the time between the beginnings of two rounds, and whether rounds may overlap at all.
func (p *pacer) pace() (pace time.Duration, overlap bool) {
	trip := min(p.current, p.previous)
	return max(trip/roundsPerTrip, paceMin), trip >= 2*paceMin
}
