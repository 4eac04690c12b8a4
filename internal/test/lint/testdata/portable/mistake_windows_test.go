// Package portable has a mistake that only a check of the tests for Windows finds. The step portable must report it.
package portable

import "testing"

func TestMistake(t *testing.T) { t.Logf("%d", "text") }
