package crosssite

import (
	"context"
	"fmt"
	"net/http"
	"net/url"
	"slices"
	"strings"
	"unicode"
)

// ParseOrigin returns an origin as browsers write it in the header Origin: in lower case, and without a default port or a
// final slash.
func ParseOrigin(text string) (string, error) {
	address, err := url.Parse(strings.ToLower(strings.TrimSpace(text)))
	if err != nil || address.Scheme == "" || address.Hostname() == "" {
		return "", fmt.Errorf("%q is not an origin such as https://app.example.com or http://localhost:5173", text)
	}
	host := strings.TrimSuffix(address.Host, ":")
	if defaultPort, ok := map[string]string{"http": ":80", "https": ":443"}[address.Scheme]; ok {
		host = strings.TrimSuffix(host, defaultPort)
	}
	origin := address.Scheme + "://" + host
	switch {
	case strings.ContainsAny(host, "*,"):
		return "", fmt.Errorf("%q is not one origin: list each origin separately, without a wildcard", text)
	case strings.ContainsFunc(host, func(r rune) bool { return r > unicode.MaxASCII }):
		return "", fmt.Errorf("%q is not ASCII: write the name in Punycode (xn--…), as browsers send it", text)
	case address.User != nil || address.Path != "" && address.Path != "/" || address.RawQuery != "" || address.Fragment != "":
		return "", fmt.Errorf("%q has more than an origin, and all pages of an origin get the same trust: write %s", text, origin)
	}
	return origin, nil
}

// Trust is the exceptions that a program and its settings make. The zero Trust has none.
type Trust []*http.CrossOriginProtection

// Covers reports whether there is an exception for a request from a page of another origin.
func (t Trust) Covers(r *http.Request) bool {
	asked := &http.Request{Method: r.Method, URL: r.URL, Host: r.Host, Header: http.Header{"Sec-Fetch-Site": {"cross-site"}}}
	asked.Header.Set("Origin", r.Header.Get("Origin"))
	if trustsNone.Check(asked) == nil {
		// Check accepts every read, so the question is asked with a method that it does not know. A read may lack Origin.
		asked.Method = "READ"
		if page, err := url.Parse(r.Referer()); err == nil && page.Host != "" && r.Header.Get("Origin") == "" {
			asked.Header.Set("Origin", page.Scheme+"://"+page.Host)
		}
	}
	return slices.ContainsFunc(t, func(p *http.CrossOriginProtection) bool { return p.Check(asked) == nil })
}

// trustedKey is the context key of AsTrusted.
type trustedKey struct{}

// AsTrusted returns a copy of a request for which IsTrusted is true. The server decides that once, because the handlers behind
// it may change the path.
func AsTrusted(r *http.Request) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), trustedKey{}, true))
}

// IsTrusted reports whether the server has found an exception for a request.
func IsTrusted(r *http.Request) bool { return r.Context().Value(trustedKey{}) != nil }
