package screen

import (
	"cmp"
	"fmt"
	"strings"

	"github.com/quorate/quorate/internal/base/sorting"
)

// Size is the size of a terminal in cells. The zero value has no limits.
type Size struct{ Columns, Rows int }

// Line is a line without control characters.
type Line struct {
	Text string
	// Rank decides which lines a small terminal shows: the lowest ranks, and within a rank the first lines.
	Rank int
	// Wraps means that the line is shown whole or not at all, as a command must be. Other lines may be clipped.
	Wraps bool
	// Optional means that the line may be omitted without a notice.
	Optional bool
}

// Fit returns the lines that fit the terminal. The last row stays free for the cursor.
func (s Size) Fit(lines []Line) string {
	shown, omitted := s.choose(lines, s.Rows-1)
	if omitted > 0 && s.Rows > 2 {
		shown, omitted = s.choose(lines, s.Rows-2)
		shown = append(shown, Line{Text: fmt.Sprintf("(%d more lines: add -n 1 | more)", omitted)})
	}
	var text strings.Builder
	for _, line := range shown {
		if !line.Wraps {
			line.Text = s.Clip(line.Text)
		}
		text.WriteString(line.Text + "\n")
	}
	return text.String()
}

// choose returns the most important lines that fit into some rows, in their order.
func (s Size) choose(lines []Line, rows int) (shown []Line, omitted int) {
	if s.Rows == 0 || s.Columns == 0 {
		return lines, 0
	}
	byRank := make([]int, len(lines))
	for i := range byRank {
		byRank[i] = i
	}
	sorting.Stable(byRank, func(a, b int) int { return cmp.Compare(lines[a].Rank, lines[b].Rank) })
	heights := make([]int, len(lines))
	grow := func(i, height int) {
		if more := height - heights[i]; more <= rows {
			heights[i] = height
			rows -= more
		}
	}
	for _, i := range byRank {
		if lines[i].Wraps {
			grow(i, s.height(lines[i].Text))
		} else {
			grow(i, 1)
		}
	}
	for _, i := range byRank { // the remaining rows complete the clipped lines
		grow(i, s.height(lines[i].Text))
	}
	for i, line := range lines {
		if heights[i] > 0 {
			line.Wraps = heights[i] > 1
			shown = append(shown, line)
		} else if !line.Optional {
			omitted++
		}
	}
	return shown, omitted
}

// height returns the rows that a line takes. The terminal wraps it, so that a copied command has no line break.
func (s Size) height(text string) int {
	rows, column := 1, 0
	for _, char := range text {
		column += cellsOf(char)
		if column > s.Columns {
			rows++
			column = cellsOf(char)
		}
	}
	return rows
}

// Clip shortens a text to one row.
func (s Size) Clip(text string) string {
	cells, end := 0, 0
	for i, char := range text {
		if cells < s.Columns {
			end = i
		}
		cells += cellsOf(char)
		if cells > s.Columns && s.Columns > 0 {
			return text[:end] + "…"
		}
	}
	return text
}

// cellsOf returns an upper bound on the width of a character. The first wide character is U+1100; punctuation and the
// blocks of the charts are narrow.
func cellsOf(char rune) int {
	if char < 0x1100 || char >= 0x2000 && char < 0x2300 || char >= 0x2500 && char < 0x25a0 {
		return 1
	}
	return 2
}
