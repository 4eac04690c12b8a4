package session

// Unquote returns a call id without the quotes in which the IETF's draft of the header Idempotency-Key writes it: the
// content of a string of RFC 8941, section 3.3.3, unless that is empty. It returns any other text as it is.
func Unquote(text string) string {
	if len(text) <= len(`""`) || text[0] != '"' || text[len(text)-1] != '"' {
		return text
	}
	var content []byte
	for i := 1; i < len(text)-1; i++ {
		if text[i] == '\\' && i+1 < len(text)-1 && (text[i+1] == '\\' || text[i+1] == '"') {
			i++
		} else if text[i] == '\\' || text[i] == '"' {
			return text
		}
		content = append(content, text[i])
	}
	return string(content)
}
