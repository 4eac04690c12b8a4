package core

import "strings"

// A traceparent has four fields in lower-case hexadecimal. A later version may append more. Source: W3C Trace Context, section 3.2.
//
//	00-4bf92f3577b34da6a3ce929d0e0e4736-00f067aa0ba902b7-01
//	   trace id                         parent id        flags
const TraceParentBytes, traceIDBytes = 55, 32

// TraceParent returns a valid traceparent in version 00, or "" for any other text.
func TraceParent(text string) string {
	if len(text) < TraceParentBytes || text[2] != '-' || text[35] != '-' || text[52] != '-' {
		return ""
	}
	version, rest := text[:2], text[TraceParentBytes:]
	switch {
	case !isHex(version) || version == "ff" || !isID(text[3:35]) || !isID(text[36:52]) || !isHex(text[53:55]):
		return ""
	case version == "00" && rest == "":
		return text
	case version != "00" && (rest == "" || rest[0] == '-'):
		return "00" + text[2:TraceParentBytes]
	}
	return ""
}

// TraceID returns the trace id in a traceparent, or "".
func TraceID(text string) string {
	if parent := TraceParent(text); parent != "" {
		return parent[3:][:traceIDBytes]
	}
	return ""
}

func isHex(text string) bool { return strings.Trim(text, "0123456789abcdef") == "" }
func isID(text string) bool  { return isHex(text) && strings.Trim(text, "0") != "" }
