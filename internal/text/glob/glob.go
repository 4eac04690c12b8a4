// Package glob matches the glob patterns of Redis: * is any text, ? any byte, [abc], [a-c] and [^a]
// one byte of a set or not of it, and \ quotes the next byte.
package glob

import "bytes"

// Match reports whether a pattern matches all of text. It does exactly what Redis does, also with a
// malformed pattern. It compares bytes, not characters.
func Match(pattern, text []byte) bool {
	matched, _ := match(pattern, text)
	return matched
}

// match also reports whether it is hopeless to match a shorter rest of text after an earlier star.
// Without that, a pattern with many stars would take forever.
func match(pattern, text []byte) (matched, hopeless bool) {
	for len(pattern) > 0 && len(text) > 0 {
		switch pattern[0] {
		case '*':
			return matchStar(bytes.TrimLeft(pattern, "*"), text)
		case '?':
		case '[':
			in, rest := matchSet(pattern[1:], text[0])
			if !in {
				return false, false
			}
			pattern = rest
		default:
			if pattern[0] == '\\' && len(pattern) > 1 {
				pattern = pattern[1:]
			}
			if pattern[0] != text[0] {
				return false, false
			}
		}
		pattern, text = pattern[1:], text[1:]
		if len(text) == 0 {
			pattern = bytes.TrimLeft(pattern, "*")
		}
	}
	return len(pattern) == 0 && len(text) == 0, false
}

// matchStar matches the pattern after a star with each rest of text.
func matchStar(pattern, text []byte) (matched, hopeless bool) {
	if len(pattern) == 0 {
		return true, false
	}
	for ; len(text) > 0; text = text[1:] {
		if matched, hopeless := match(pattern, text); matched || hopeless {
			return matched, hopeless
		}
	}
	return false, true
}

// matchSet reports whether c is in a set, which begins after its bracket, and returns the pattern
// from the last byte of the set. A set without a closing bracket ends with the pattern.
func matchSet(set []byte, c byte) (in bool, rest []byte) {
	at := func(i int) byte {
		if i < len(set) {
			return set[i]
		}
		return 0
	}
	i, not := 0, at(0) == '^'
	if not {
		i++
	}
	for ; at(i) != ']'; i++ {
		switch {
		case i >= len(set):
			return in != not, []byte{0}
		case set[i] == '\\' && len(set)-i >= 2:
			i++
			in = in || set[i] == c
		case len(set)-i >= 3 && set[i+1] == '-':
			in = in || between(set[i], c, set[i+2])
			i += 2
		default:
			in = in || set[i] == c
		}
	}
	return in != not, set[i:]
}

// between reports whether c is in a range, in either direction. Redis compares signed chars, so
// bytes from 128 come before all others.
func between(from, c, to byte) bool {
	low, high := min(int8(from), int8(to)), max(int8(from), int8(to))
	return low <= int8(c) && int8(c) <= high
}
