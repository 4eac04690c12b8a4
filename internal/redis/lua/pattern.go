package lua

import (
	"strings"

	"github.com/yuin/gopher-lua"
)

const (
	// capturesMax and matchDepthMax are LUA_MAXCAPTURES and MAXCCALLS of Lua.
	capturesMax   = 32
	matchDepthMax = 200
	// matchChecks is how many steps of a match pass between checks of the limits.
	matchChecks = 1024
)

// Lengths of a capture that is still open, and of one that is a position.
const (
	openCapture     = -1
	positionCapture = -2
)

type capture struct{ start, length int }

// matcher matches a pattern of Lua 5.1, as lstrlib.c does. The one of the interpreter cannot be
// stopped, and some patterns take longer than anybody can wait.
type matcher struct {
	l            *lua.LState
	text         string
	pattern      string
	captures     []capture
	depth, steps int
}

// at matches the pattern at an offset and returns the end of the match, or -1.
func (m *matcher) at(start int) int {
	m.captures, m.depth = m.captures[:0], 0
	return m.match(start, 0)
}

// step ends the script if that has exceeded a limit.
func (m *matcher) step() {
	if m.steps++; m.steps%matchChecks != 0 {
		return
	}
	r := runOf(m.l)
	if r.check(); r.err != nil {
		m.l.RaiseError("%s", r.err.Error())
	}
}

// match matches the pattern from p on with the text from s on.
func (m *matcher) match(s, p int) int {
	if m.depth++; m.depth > matchDepthMax {
		m.l.RaiseError("pattern too complex")
	}
	defer func() { m.depth-- }()
	for p < len(m.pattern) {
		m.step()
		switch c := m.pattern[p]; {
		case c == '(' && p+1 < len(m.pattern) && m.pattern[p+1] == ')':
			return m.open(s, p+2, positionCapture)
		case c == '(':
			return m.open(s, p+1, openCapture)
		case c == ')':
			return m.close(s, p+1)
		case c == '$' && p+1 == len(m.pattern):
			if s == len(m.text) {
				return s
			}
			return -1
		case c == '%' && p+1 < len(m.pattern) && strings.IndexByte("bf0123456789", m.pattern[p+1]) >= 0:
			if s, p = m.special(s, p); s < 0 {
				return -1
			}
			continue
		}
		end := m.classEnd(p)
		one := s < len(m.text) && m.matchesOne(m.text[s], p, end)
		var repeat byte
		if end < len(m.pattern) {
			repeat = m.pattern[end]
		}
		switch {
		case repeat == '?':
			if one {
				if e := m.match(s+1, end+1); e >= 0 {
					return e
				}
			}
			p = end + 1
		case repeat == '*':
			return m.longest(s, p, end)
		case repeat == '+' && one:
			return m.longest(s+1, p, end)
		case repeat == '-':
			return m.shortest(s, p, end)
		case !one:
			return -1
		default:
			s, p = s+1, end
		}
	}
	return s
}

// special matches %b, %f or a back reference, and returns where to go on; s is -1 if it fails.
func (m *matcher) special(s, p int) (int, int) {
	switch c := m.pattern[p+1]; c {
	case 'b':
		if p+3 >= len(m.pattern) {
			m.l.RaiseError("unbalanced pattern")
		}
		return m.balanced(s, m.pattern[p+2], m.pattern[p+3]), p + 4
	case 'f':
		p += 2
		if p >= len(m.pattern) || m.pattern[p] != '[' {
			m.l.RaiseError("missing '[' after '%%f' in pattern")
		}
		end := m.classEnd(p)
		var before, after byte
		if s > 0 {
			before = m.text[s-1]
		}
		if s < len(m.text) {
			after = m.text[s]
		}
		if m.inSet(before, p, end-1) || !m.inSet(after, p, end-1) {
			return -1, p
		}
		return s, end
	default:
		i := int(c - '1')
		if i < 0 || i >= len(m.captures) || m.captures[i].length == openCapture {
			m.l.RaiseError("invalid capture index")
		}
		known := m.captures[i]
		text := m.text[known.start : known.start+max(known.length, 0)]
		if !strings.HasPrefix(m.text[s:], text) {
			return -1, p
		}
		return s + len(text), p + 2
	}
}

// balanced returns the end of a text that begins with first and has as many of last.
func (m *matcher) balanced(s int, first, last byte) int {
	if s >= len(m.text) || m.text[s] != first {
		return -1
	}
	nested := 1
	for i := s + 1; i < len(m.text); i++ {
		switch m.text[i] {
		case last:
			if nested--; nested == 0 {
				return i + 1
			}
		case first:
			nested++
		}
	}
	return -1
}

func (m *matcher) longest(s, p, end int) int {
	n := 0
	for s+n < len(m.text) && m.matchesOne(m.text[s+n], p, end) {
		m.step()
		n++
	}
	for ; n >= 0; n-- {
		if e := m.match(s+n, end+1); e >= 0 {
			return e
		}
	}
	return -1
}

func (m *matcher) shortest(s, p, end int) int {
	for {
		if e := m.match(s, end+1); e >= 0 {
			return e
		}
		if s >= len(m.text) || !m.matchesOne(m.text[s], p, end) {
			return -1
		}
		s++
	}
}

func (m *matcher) open(s, p, length int) int {
	if len(m.captures) >= capturesMax {
		m.l.RaiseError("too many captures")
	}
	m.captures = append(m.captures, capture{s, length})
	e := m.match(s, p)
	if e < 0 {
		m.captures = m.captures[:len(m.captures)-1]
	}
	return e
}

func (m *matcher) close(s, p int) int {
	i := len(m.captures) - 1
	for i >= 0 && m.captures[i].length != openCapture {
		i--
	}
	if i < 0 {
		m.l.RaiseError("invalid pattern capture")
	}
	m.captures[i].length = s - m.captures[i].start
	e := m.match(s, p)
	if e < 0 {
		m.captures[i].length = openCapture
	}
	return e
}

// classEnd returns the end of the single character, class or set at p.
func (m *matcher) classEnd(p int) int {
	c := m.pattern[p]
	p++
	switch c {
	case '%':
		if p == len(m.pattern) {
			m.l.RaiseError("malformed pattern (ends with '%%')")
		}
		return p + 1
	case '[':
		if p < len(m.pattern) && m.pattern[p] == '^' {
			p++
		}
		for first := true; first || m.pattern[p] != ']'; first = false {
			if p < len(m.pattern) && m.pattern[p] == '%' {
				p++
			}
			if p++; p >= len(m.pattern) {
				m.l.RaiseError("malformed pattern (missing ']')")
			}
		}
		return p + 1
	}
	return p
}

// matchesOne reports whether a byte matches the single character, class or set from p to end.
func (m *matcher) matchesOne(b byte, p, end int) bool {
	switch m.pattern[p] {
	case '.':
		return true
	case '%':
		return inClass(b, m.pattern[p+1])
	case '[':
		return m.inSet(b, p, end-1)
	}
	return m.pattern[p] == b
}

// inSet reports whether a byte is in the set whose brackets are at p and end.
func (m *matcher) inSet(b byte, p, end int) bool {
	p++
	in := true
	if m.pattern[p] == '^' {
		in = false
		p++
	}
	for ; p < end; p++ {
		switch {
		case m.pattern[p] == '%' && p+1 < end:
			p++
			if inClass(b, m.pattern[p]) {
				return in
			}
		case p+2 < end && m.pattern[p+1] == '-':
			if m.pattern[p] <= b && b <= m.pattern[p+2] {
				return in
			}
			p += 2
		case m.pattern[p] == b:
			return in
		}
	}
	return !in
}

// inClass reports whether a byte is in a class such as %a, or in the opposite one, %A.
func inClass(b, class byte) bool {
	lower, upper, digit := 'a' <= b && b <= 'z', 'A' <= b && b <= 'Z', '0' <= b && b <= '9'
	var in bool
	switch class | 0x20 {
	case 'a':
		in = lower || upper
	case 'c':
		in = b < ' ' || b == 127
	case 'd':
		in = digit
	case 'l':
		in = lower
	case 'p':
		in = b > ' ' && b < 127 && !lower && !upper && !digit
	case 's':
		in = b == ' ' || '\t' <= b && b <= '\r'
	case 'u':
		in = upper
	case 'w':
		in = lower || upper || digit
	case 'x':
		in = digit || 'a' <= b|0x20 && b|0x20 <= 'f'
	case 'z':
		in = b == 0
	default:
		return class == b
	}
	return in == (class >= 'a')
}

// capture returns a capture of the match from start to end. If there are none, the first one is the
// whole match.
func (m *matcher) capture(i, start, end int) lua.LValue {
	if i == 0 && len(m.captures) == 0 {
		return lua.LString(m.text[start:end])
	}
	if i < 0 || i >= len(m.captures) {
		m.l.RaiseError("invalid capture index")
	}
	c := m.captures[i]
	switch c.length {
	case positionCapture:
		return lua.LNumber(c.start + 1)
	case openCapture:
		m.l.RaiseError("unfinished capture")
	}
	return lua.LString(m.text[c.start : c.start+c.length])
}

// pushCaptures pushes all captures, or the whole match if there are none.
func (m *matcher) pushCaptures(start, end int) int {
	n := max(len(m.captures), 1)
	for i := range n {
		m.l.Push(m.capture(i, start, end))
	}
	return n
}

// newMatcher returns a matcher, and whether the pattern matches only at the start.
func newMatcher(l *lua.LState, text, pattern string) (*matcher, bool) {
	pattern, anchored := strings.CutPrefix(pattern, "^")
	return &matcher{l: l, text: text, pattern: pattern}, anchored
}

// find is string.find(text, pattern [, from [, plain]]), or string.match without the positions.
func find(l *lua.LState, positions bool) int {
	text, pattern := l.CheckString(1), l.CheckString(2)
	from := min(position(l.OptInt(3, 1), len(text)), len(text))
	if positions && (lua.LVAsBool(l.Get(4)) || !strings.ContainsAny(pattern, "^$*+?.([%-")) {
		at := strings.Index(text[from:], pattern)
		if at < 0 {
			return push(l, lua.LNil)
		}
		l.Push(lua.LNumber(from + at + 1))
		l.Push(lua.LNumber(from + at + len(pattern)))
		return 2
	}
	m, anchored := newMatcher(l, text, pattern)
	for s := from; s <= len(text); s++ {
		if end := m.at(s); end >= 0 {
			if !positions {
				return m.pushCaptures(s, end)
			}
			l.Push(lua.LNumber(s + 1))
			l.Push(lua.LNumber(end))
			if len(m.captures) == 0 {
				return 2
			}
			return 2 + m.pushCaptures(s, end)
		}
		if anchored {
			break
		}
	}
	return push(l, lua.LNil)
}

// gmatch is string.gmatch(text, pattern).
func gmatch(l *lua.LState) int {
	m := &matcher{text: l.CheckString(1), pattern: l.CheckString(2)} // "^" has no meaning here
	next := 0
	return push(l, l.NewFunction(func(l *lua.LState) int {
		m.l = l
		for s := next; s <= len(m.text); s++ {
			if end := m.at(s); end >= 0 {
				next = max(end, s+1)
				return m.pushCaptures(s, end)
			}
		}
		next = len(m.text) + 1
		return push(l, lua.LNil)
	}))
}

// gsub is string.gsub(text, pattern, replacement [, n]).
func gsub(l *lua.LState) int {
	text := l.CheckString(1)
	m, anchored := newMatcher(l, text, l.CheckString(2))
	l.CheckTypes(3, lua.LTString, lua.LTNumber, lua.LTTable, lua.LTFunction)
	most, count, s := l.OptInt(4, len(text)+1), 0, 0
	var made strings.Builder
	for count < most {
		end := m.at(s)
		if end >= 0 {
			count++
			made.WriteString(m.replacement(l.Get(3), s, end))
			tooLong(l, made.Len())
		}
		switch {
		case end > s:
			s = end
		case s < len(text):
			made.WriteByte(text[s])
			s++
		default:
			s++
		}
		if s > len(text) || anchored {
			break
		}
	}
	if s < len(text) {
		made.WriteString(text[s:])
	}
	tooLong(l, made.Len())
	l.Push(lua.LString(made.String()))
	l.Push(lua.LNumber(count))
	return 2
}

// replacement returns the text that replaces a match.
func (m *matcher) replacement(by lua.LValue, start, end int) string {
	var v lua.LValue
	switch by := by.(type) {
	case *lua.LTable:
		v = m.l.GetTable(by, m.capture(0, start, end))
	case *lua.LFunction:
		m.l.Push(by)
		m.l.Call(m.pushCaptures(start, end), 1)
		v = m.l.Get(-1)
		m.l.Pop(1)
	default:
		return m.expand(toString(by), start, end)
	}
	if lua.LVIsFalse(v) {
		return m.text[start:end]
	}
	if !isText(v) {
		m.l.RaiseError("invalid replacement value (a %s)", v.Type())
	}
	return toString(v)
}

// expand replaces %0 to %9 in a replacement.
func (m *matcher) expand(by string, start, end int) string {
	if !strings.Contains(by, "%") {
		return by
	}
	var made strings.Builder
	for i := 0; i < len(by); i++ {
		if by[i] != '%' || i+1 == len(by) {
			made.WriteByte(by[i])
			continue
		}
		i++
		switch c := by[i]; {
		case c == '0':
			made.WriteString(m.text[start:end])
		case '1' <= c && c <= '9':
			made.WriteString(toString(m.capture(int(c-'1'), start, end)))
		default:
			made.WriteByte(c)
		}
		tooLong(m.l, made.Len())
	}
	return made.String()
}
