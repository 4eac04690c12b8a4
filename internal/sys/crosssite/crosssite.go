// Package crosssite recognizes the requests that a browser sends for a page of another origin, and the origins that a
// program trusts.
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

// Code is the error code with which the servers refuse a foreign page.
const Code = "foreign_origin"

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

// trustsNone has no trusted origin, and never changes.
var trustsNone = http.NewCrossOriginProtection()

// IsWrite reports whether a page of another origin has caused a request with a method that may write.
func IsWrite(r *http.Request) bool { return trustsNone.Check(r) != nil }

// IsLink reports whether a browser will show the response to a GET in a window: the user has followed a link, or has submitted
// a search form. The page of the link cannot read that response, and cannot make many such requests unnoticed.
func IsLink(r *http.Request) bool {
	if mode := r.Header.Get("Sec-Fetch-Mode"); mode != "" {
		return mode == "navigate" && cmp.Or(r.Header.Get("Sec-Fetch-Dest"), "document") == "document"
	}
	// Over plain HTTP, only Accept tells a window from an image or a script. A frame passes too, but there a page can
	// also evade Is, by sending no Referer.
	return r.Header.Get("Origin") == "" && strings.HasPrefix(r.Header.Get("Accept"), "text/html")
}
