package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/types/index"
)

// Functions for indexes that engine.Hooks describes.
var (
	FillIndex     = hooks.FillIndex
	ReplayIndexed = hooks.ReplayIndexed
)

// Indexes returns the indexes of a service.
func Indexes(s *quorate.Service) (ids []index.ID) {
	if s == nil {
		return nil
	}
	hooks.Indexes(s, func(table, name string) { ids = append(ids, index.ID{Table: table, Name: name}) })
	return ids
}
