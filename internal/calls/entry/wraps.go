package entry

import "strings"

// The message of an error is followed by the digests of the errors that it wraps, unless its code and its
// text show all of them (see quorate.Error.Is), and by its values of core.Reason. Each is a space and 16 hexadecimal digits:
//
//	job x failed (the queue is empty) [wraps 9f3c0a1be2d47785]
//
// A reader removes them. A message that has such an end by itself is followed by a list without digests.

const (
	wrapsOpen, wrapsClose = " [wraps", "]"
	digestBytes           = 1 + 16
)

// joinWraps returns the encoded message of an error.
func joinWraps(message, wraps string) string {
	if text, _ := splitWraps(message); wraps == "" && len(text) == len(message) {
		return message
	}
	return message + wrapsOpen + wraps + wrapsClose
}

// splitWraps decodes what joinWraps has encoded.
func splitWraps(encoded string) (message, wraps string) {
	rest, closed := strings.CutSuffix(encoded, wrapsClose)
	if !closed {
		return encoded, ""
	}
	at := strings.LastIndex(rest, wrapsOpen)
	if at < 0 {
		return encoded, ""
	}
	wraps = rest[at+len(wrapsOpen):]
	if len(wraps)%digestBytes != 0 || strings.Trim(wraps, " 0123456789abcdef") != "" {
		return encoded, ""
	}
	return rest[:at], wraps
}
