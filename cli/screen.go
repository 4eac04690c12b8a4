package cli

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

// screenSize is the size of a terminal in cells. The zero value has no limits.
type screenSize struct{ columns, rows int }

// screenLine is a line without control characters.
type screenLine struct {
	text string
	// rank decides which lines a small terminal shows: the lowest ranks, and within a rank the first lines.
	rank int
	// wraps means that the line is shown whole or not at all, as a command must be. Other lines may be clipped.
	wraps bool
	// optional means that the line may be omitted without a notice.
	optional bool
}

// fit returns the lines that fit the terminal. The last row stays free for the cursor.
func (s screenSize) fit(lines []screenLine) string {
	shown, omitted := s.choose(lines, s.rows-1)
	if omitted > 0 && s.rows > 2 {
		shown, omitted = s.choose(lines, s.rows-2)
		shown = append(shown, screenLine{text: fmt.Sprintf("(%d more lines: add -n 1 | more)", omitted)})
	}
	var text strings.Builder
	for _, line := range shown {
		if !line.wraps {
			line.text = s.clip(line.text)
		}
		text.WriteString(line.text + "\n")
	}
	return text.String()
}

// choose returns the most important lines that fit into some rows, in their order.
func (s screenSize) choose(lines []screenLine, rows int) (shown []screenLine, omitted int) {
	if s.rows == 0 || s.columns == 0 {
		return lines, 0
	}
	byRank := make([]int, len(lines))
	for i := range byRank {
		byRank[i] = i
	}
	slices.SortStableFunc(byRank, func(a, b int) int { return cmp.Compare(lines[a].rank, lines[b].rank) })
	heights := make([]int, len(lines))
	grow := func(i, height int) {
		if more := height - heights[i]; more <= rows {
			heights[i] = height
			rows -= more
		}
	}
	for _, i := range byRank {
		if lines[i].wraps {
			grow(i, s.height(lines[i].text))
		} else {
			grow(i, 1)
		}
	}
	for _, i := range byRank { // the remaining rows complete the clipped lines
		grow(i, s.height(lines[i].text))
	}
	for i, line := range lines {
		if heights[i] > 0 {
			line.wraps = heights[i] > 1
			shown = append(shown, line)
		} else if !line.optional {
			omitted++
		}
	}
	return shown, omitted
}

// height returns the rows that a line takes. The terminal wraps it, so that a copied command has no line break.
func (s screenSize) height(text string) int {
	rows, column := 1, 0
	for _, char := range text {
		column += cellsOf(char)
		if column > s.columns {
			rows++
			column = cellsOf(char)
		}
	}
	return rows
}

// clip shortens a text to one row.
func (s screenSize) clip(text string) string {
	cells, end := 0, 0
	for i, char := range text {
		if cells < s.columns {
			end = i
		}
		cells += cellsOf(char)
		if cells > s.columns && s.columns > 0 {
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
