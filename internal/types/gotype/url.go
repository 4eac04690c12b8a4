package gotype

import (
	"net/url"
	"reflect"
	"strings"
)

var urlType = reflect.TypeFor[url.URL]()

// marshalURL is the MarshalBinary of a url.URL, unless url.Parse would refuse that text or make another URL of it.
func marshalURL(pointer any) ([]byte, error) {
	u := *pointer.(*url.URL)
	text := u.String()
	if again, err := url.Parse(text); err == nil && again.Path == u.Path && again.Host == u.Host {
		return []byte(text), nil
	}
	// If a path has a character such as a space or an umlaut, String escapes Path anew. It then no longer escapes a colon or a
	// slash, which at the beginning of a path may mean a scheme or a host. So the path keeps the escapes that it was parsed with.
	var path strings.Builder
	for i := range len(u.RawPath) {
		if c := u.RawPath[i : i+1]; c == "%" || c == "/" {
			path.WriteString(c)
		} else {
			path.WriteString(url.PathEscape(c))
		}
	}
	u.RawPath = path.String()
	text = u.String()
	if strings.HasPrefix(u.Host, "[") { // Parse accepts a letter beyond ASCII in the zone of an address only without an escape
		escaped := strings.TrimPrefix((&url.URL{Host: u.Host}).String(), "//")
		text = strings.Replace(text, escaped, strings.NewReplacer("%", "%25", " ", "%20").Replace(u.Host), 1)
	}
	return []byte(text), nil
}
