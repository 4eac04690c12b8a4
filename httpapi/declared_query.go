package httpapi

import (
	"net/http"
	"net/url"

	"github.com/quorate/quorate"
)

// This file has the query string of a declared route without a body, whose parameters are the arguments of its call.

// splitQuery parses a query string. It returns the parameters that are arguments, and an address with the others.
func splitQuery(address *url.URL) (arguments url.Values, settings *url.URL) {
	if address.RawQuery == "" {
		return nil, address
	}
	arguments, err := url.ParseQuery(address.RawQuery)
	if err != nil {
		return nil, address // readStale refuses it
	}
	settings = new(url.URL)
	if ages, ok := arguments[staleParameter]; ok {
		settings.RawQuery = url.Values{staleParameter: ages}.Encode()
		delete(arguments, staleParameter)
	}
	return arguments, settings
}

// dropRepeatedParameters deletes each parameter that repeats a value of the path.
func (d *declaredCall) dropRepeatedParameters(r *http.Request, call *quorate.Call, parameters url.Values) error {
	for i, name := range d.pathNames {
		for _, word := range parameters[name] {
			if err := d.checkRepeated(r, call, i, []byte(word)); err != nil {
				return err
			}
		}
		delete(parameters, name)
	}
	return nil
}

// asJSON returns the JSON object for a result of readInput, or nil for nil. Query parameters are read as words, so only a request
// that is refused needs their JSON, to salvage its valid arguments and to recognize a retry.
func (e endpoint) asJSON(input []byte) []byte {
	if input == nil || e.declared == nil || e.declared.at.hasBody() {
		return input
	}
	return e.declared.codec.JSONOfParameters(e.parameters)
}
