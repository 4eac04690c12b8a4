package bridge

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/types/shape"
)

// Functions for shapes and migrations that engine.Hooks describes.
var (
	ListsTables = hooks.ListsTables
	MigrateRow  = hooks.MigrateRow

	Rehearse      = hooks.Rehearse
	RehearsalStep = hooks.RehearsalStep
	DescribeKey   = hooks.DescribeKey

	Shapes        = hooks.Shapes
	CheckShapes   = hooks.CheckShapes
	ShapeConflict = hooks.ShapeConflict
)

// Schema returns the shapes that a service declares.
func Schema(s *quorate.Service) *shape.Schema {
	if s == nil {
		return new(shape.Schema)
	}
	return hooks.Schema(s)
}
