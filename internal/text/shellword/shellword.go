// Package shellword puts text into a suggested command so that it stays text in bash, zsh, fish, PowerShell and cmd.
//
// Nobody knows into which shell a command will be pasted, and no way of quoting is right for all of them. So the package
// never escapes for a shell: a text is harmless in each of them, or is encoded for the program, or is left out.
package shellword

import (
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"
	"unicode"
)

// plain matches a word that needs no quotes. At the beginning, zsh expands =, # is a comment, and PowerShell splits -a.b.
// PowerShell 5.1 also splits at a comma.
var plain = regexp.MustCompile(`^[\w+./][\w+./:=#-]*$`)

// isQuotable reports whether the characters of a word mean nothing between double quotes. That includes a backslash before one
// of the others, as in a Windows path.
func isQuotable(word string) bool {
	isSpecial := func(r rune) bool {
		return !unicode.In(r, unicode.L, unicode.M, unicode.N) && !strings.ContainsRune(` _+./:=#,@~'()[]-\`, r)
	}
	return word != "" && !strings.ContainsFunc(word, isSpecial) && !strings.Contains(word, `\\`) && !strings.HasSuffix(word, `\`)
}

// IsPlain reports whether every shell passes a word to a program as it is.
func IsPlain(word string) bool { return plain.MatchString(word) }

// Or returns a setting, such as a path or an address, as it is typed in every shell. If there is no such form, it returns a
// placeholder, such as FILE.
func Or(word, placeholder string) string {
	switch {
	case IsPlain(word):
		return word
	case isQuotable(word):
		return `"` + word + `"`
	}
	return placeholder
}

// Escape returns a plain word for any text but the empty one. It writes + and each byte that might need quotes as +XX, in
// hexadecimal. The dashboard does the same in web/ui/shell.js.
func Escape(text string) string {
	var word strings.Builder
	for i, b := range []byte(text) {
		if b != '+' && IsPlain(string(rune(b))) || i > 0 && (b == '-' || b == ':') {
			word.WriteByte(b)
		} else {
			fmt.Fprintf(&word, "+%02X", b)
		}
	}
	return word.String()
}

// Unescape is the inverse of Escape.
func Unescape(word string) (string, error) {
	parts := strings.Split(word, "+")
	for i, part := range parts[1:] {
		b, err := hex.DecodeString(part[:min(len(part), 2)])
		if err != nil || len(b) == 0 {
			return "", fmt.Errorf("%.40q has a + without two hexadecimal digits: write + itself as +2B", word)
		}
		parts[i+1] = string(b) + part[2:]
	}
	return strings.Join(parts, ""), nil
}

// jsonEscapes replaces what ends a pair of quotes, or is expanded between them, in some shell.
var jsonEscapes = func() *strings.Replacer {
	pairs := []string{`\\`, `\u005c`, `\"`, `\u0022`}
	for _, char := range "'‘’‚‛“”„$`!%" {
		pairs = append(pairs, string(char), fmt.Sprintf(`\u%04x`, char))
	}
	return strings.NewReplacer(pairs...)
}()

// JSON returns equivalent JSON, no part of whose strings runs as code, whether or not it is pasted between single quotes.
func JSON(text string) string { return jsonEscapes.Replace(text) }
