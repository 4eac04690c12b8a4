package service

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
)

// Scores is a table with indexes and totals whose functions change with every second release, while their names stay.
type Scores struct {
	Table quorate.Table[int, int]
	Index quorate.Index[int, int, int]
	// Records has the scores from ScoresMax on, which no two rows may share. Sums has one group for those, and one for the others.
	Records quorate.Index[int, int, int]
	Sums    quorate.Totals[bool]
	// KeyOf is the key of a score in both indexes, and its amount in the totals. No two functions share a key, so an outdated index
	// misses rows without any error.
	KeyOf func(score int) int
}

// ScoresMax bounds the ordinary scores. The records are below twice that.
const ScoresMax = 100

// ScoresOf returns the scores of the release that runs an operation.
func ScoresOf(view *quorate.View) *Scores {
	return bridge.Extensions[*Scores](bridge.ServiceOf(view))[0]
}

// scoreParts returns the parts that give the release its Scores.
func (r *Release) scoreParts() []quorate.Part {
	shift := (r.Number + 1) / 2 * 2 * ScoresMax
	s := &Scores{Table: quorate.NewTable[int, int]("scores"), KeyOf: func(score int) int { return score + shift }}
	s.Index = quorate.NewIndex(s.Table, "scores.score", func(_, score int) (int, bool) { return s.KeyOf(score), true })
	s.Records = quorate.NewUniqueIndex(s.Table, "scores.record", func(_, score int) (int, bool) { return s.KeyOf(score), score >= ScoresMax })
	s.Sums = quorate.NewTotals(s.Table, "scores.sum", func(_, score int) (bool, int64, bool) { return score >= ScoresMax, int64(s.KeyOf(score)), true })
	return []quorate.Part{s.Index, s.Records, s.Sums, bridge.Extend(core.Extension{Name: "scores", Value: s})}
}
