package nodeinfo

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
)

// Feeds is what the feeds over HTTP of one node share, whichever route or handler serves them.
type Feeds struct {
	// Memory is for their pages, from when they are read until they are written.
	Memory *share.Pool
	// Turns is for the conversion of large pages to JSON.
	Turns share.Turns
}

// NewFeeds returns the Feeds of a node with a budget.
func NewFeeds(memory share.Budget) *Feeds {
	return &Feeds{Memory: share.NewPool(memory.Feeds()), Turns: share.NewTurns()}
}

type hasFeeds interface{ Feeds() *Feeds }

// FindFeeds returns the Feeds of the node behind an Executor. Without a node, each result is new.
func FindFeeds(on quorate.Executor) *Feeds {
	if node := find[hasFeeds](on, nil); node != nil {
		return node.Feeds()
	}
	return NewFeeds(share.BudgetOf(find[hasMemoryBytes](on, standalone{}).MemoryBytes()))
}
