package bulk

// A line may need a key of a unique index that a line of another batch gives up. Such lines wait until all others are done. Then
// each is sent after the lines for whose keys it waits. Lines that wait for each other, as after a swap, share a transaction, in
// which the node exchanges their keys. So no state has a duplicate.

const (
	// swapsMax bounds the waiting lines, which take 50 MB. Further lines are reported, and a repeated run tries them again.
	swapsMax = 1 << 18
	// cycleLinesMax and cycleBytesMax bound the transaction of lines that wait for each other: half of the limits of a call.
	cycleLinesMax = 10_000
	cycleBytesMax = 4 << 20
)

// swaps is the lines that wait for a key.
type swaps struct {
	waiting []waitingLine
	// holders has the position in waiting of the line whose row has a key now.
	holders map[Digest]int
}

type waitingLine struct {
	at    extent
	wants []Digest
	// visited is set once the search has reached the line, and ordered once it has left it.
	visited, ordered bool
}

func (s *swaps) add(spool *Spool, line *Line, result *Result) error {
	if s.holders == nil {
		s.holders = make(map[Digest]int)
	}
	for _, key := range result.Has {
		s.holders[key] = len(s.waiting)
	}
	at, err := spool.addLines([]Line{*line})
	s.waiting = append(s.waiting, waitingLine{at: at, wants: result.Wants})
	return err
}

// each calls visit with batches of all waiting lines.
func (s *swaps) each(spool *Spool, visit func([]Line) error) error {
	var batch []Line
	var size int64
	for i := range s.waiting {
		group, isCycle := s.order(i, nil)
		for n, j := range group {
			linesMax, bytesMax := LinesMax, int64(BytesMax)
			if isCycle && n > 0 {
				linesMax, bytesMax = cycleLinesMax, cycleBytesMax
			}
			beginsLongCycle := isCycle && n == 0 && len(batch)+len(group) > LinesMax
			if len(batch) >= linesMax || size >= bytesMax || beginsLongCycle {
				if err := visit(batch); err != nil {
					return err
				}
				batch, size = nil, 0
			}
			line, err := spool.readLines(s.waiting[j].at)
			if err != nil {
				return err
			}
			batch, size = append(batch, line...), size+s.waiting[j].at.size
		}
	}
	return visit(batch)
}

// order appends a line that is not yet visited, after those for which it waits. It reports whether some of them wait for each other.
func (s *swaps) order(i int, group []int) (_ []int, isCycle bool) {
	line := &s.waiting[i]
	if line.visited {
		return group, !line.ordered
	}
	line.visited = true
	for _, key := range line.wants {
		if holder, waits := s.holders[key]; waits && holder != i {
			var found bool
			group, found = s.order(holder, group)
			isCycle = isCycle || found
		}
	}
	line.ordered = true
	return append(group, i), isCycle
}
