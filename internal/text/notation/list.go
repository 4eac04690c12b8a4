package notation

import (
	"errors"
	"strings"
	"unicode"
)

// separators end an item of a list.
const separators = ",\r\n"

// List splits a text at commas and line ends. It drops the space around items, and blank lines. An empty item beside a
// comma stays, since it may be a variable that was not set. An item in double quotes is exact, and has two quotes for
// one, as in CSV.
func List(text string) (items []string, err error) {
	for afterComma := false; ; {
		text = strings.TrimLeftFunc(text, unicode.IsSpace)
		if text == "" && !afterComma {
			return items, nil
		}
		var item string
		item, text, err = cutItem(text)
		if err != nil {
			return nil, err
		}
		items = append(items, item)
		text, afterComma = strings.CutPrefix(text, ",")
	}
}

var errQuotes = errors.New("must be a list such as a,b; double quotes must enclose a whole item")

// cutItem returns the item at the start of a text, and the rest.
func cutItem(text string) (item, rest string, err error) {
	rest, quoted := strings.CutPrefix(text, `"`)
	if !quoted {
		end := strings.IndexAny(text, separators)
		if end < 0 {
			end = len(text)
		}
		if strings.Contains(text[:end], `"`) {
			return "", "", errQuotes
		}
		return strings.TrimSpace(text[:end]), text[end:], nil
	}
	var parts []string
	for quoted {
		part, after, closed := strings.Cut(rest, `"`)
		if !closed {
			return "", "", errQuotes
		}
		parts = append(parts, part)
		rest, quoted = strings.CutPrefix(after, `"`)
	}
	rest = strings.TrimLeft(rest, " \t")
	if rest != "" && !strings.Contains(separators, rest[:1]) {
		return "", "", errQuotes
	}
	return strings.Join(parts, `"`), rest, nil
}

// FormatList returns the text that List splits into items.
func FormatList(items []string) string {
	var quoted []string
	for _, item := range items {
		if item == "" || strings.ContainsAny(item, separators+`"`) || item != strings.TrimSpace(item) {
			item = `"` + strings.ReplaceAll(item, `"`, `""`) + `"`
		}
		quoted = append(quoted, item)
	}
	return strings.Join(quoted, ",")
}
