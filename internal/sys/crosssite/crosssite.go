// Package crosssite recognizes the requests that a browser sends for a page of another origin.
//
// http.CrossOriginProtection allows every GET, because a GET changes nothing. A GET that reads much can still overload
// a node. This package only classifies a request, and leaves the refusal to the server.
package crosssite

import (
	"cmp"
	"net/http"
	"net/url"
	"strings"
)

// Is reports whether the headers of a request show that a page of another origin has caused it. The result is false
// for programs, for an address that the user has typed, and for the server's own pages.
func Is(r *http.Request) bool {
	if site := r.Header.Get("Sec-Fetch-Site"); site != "" {
		return site != "same-origin" && site != "none"
	}
	// Browsers send Sec-Fetch-Site only over HTTPS and to loopback. For an image or a frame they omit Origin too.
	page := cmp.Or(r.Header.Get("Origin"), r.Header.Get("Referer"))
	if page == "" {
		return false
	}
	address, err := url.Parse(page)
	return err != nil || address.Host == "" || !strings.EqualFold(address.Host, r.Host)
}
