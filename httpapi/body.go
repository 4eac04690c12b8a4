package httpapi

import (
	"bytes"
	"errors"
	"io"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callargs"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/text/textfile"
)

// bodyBytesMax bounds a body for each MiB of the size limit.
const bodyBytesMax = callargs.JSONBytesMax

func bodyLimit(service *quorate.Service) int64 { return int64(bridge.Scaled(service, bodyBytesMax)) }

// readBody reads the body of a request, which is bounded by http.MaxBytesReader, into a buffer, and returns its
// text in UTF-8. It takes the memory of the body from an account, which may be nil.
func readBody(buffer *bytes.Buffer, r *http.Request, limit int64, memory *share.Account) ([]byte, error) {
	if encoding := r.Header.Get("Content-Encoding"); encoding != "" && encoding != "identity" {
		return nil, quorate.Errorf(quorate.CodeInvalid, "the body has the encoding %.64q: send it without one", encoding)
	}
	var body io.Reader = r.Body
	switch {
	case r.ContentLength > limit:
		return nil, bodyTooLarge(limit)
	case r.ContentLength < 0:
		body = accountedReader{body, memory}
	case !memory.Grow(int(r.ContentLength)):
		return nil, callreply.ErrNoMemory
	}
	if _, err := buffer.ReadFrom(body); err != nil {
		return nil, bodyError(err)
	}
	return decodeBody(r, buffer.Bytes())
}

// errBodyTaken refuses a request that has a length, but whose body is empty when the route reads it.
var errBodyTaken = quorate.Errorf(quorate.CodeInvalid, "the body has no text, although it has a length: "+
	"a middleware that reads the body must put a copy into Request.Body")

// decodeBody returns the text of a body in UTF-8.
func decodeBody(r *http.Request, body []byte) ([]byte, error) {
	if err := checkCharset(r, body); err != nil {
		return nil, err
	}
	text, err := textfile.Decode(body)
	if err != nil {
		return nil, quorate.Errorf(quorate.CodeInvalid, "the body cannot be read: %w", err)
	}
	return text, nil
}

// mayHaveBeenRead reports whether another node may have accepted a body that readBody has refused, so that the
// request may be a retry. That node may have had more room.
func mayHaveBeenRead(err error) bool {
	return err == callreply.ErrNoMemory || quorate.CodeOf(err) == quorate.CodeTooLarge
}

// bodyError returns the refusal for an error while a body is read.
func bodyError(err error) error {
	if e, ok := errors.AsType[*http.MaxBytesError](err); ok {
		return bodyTooLarge(e.Limit)
	}
	if err == callreply.ErrNoMemory {
		return err
	}
	return quorate.Errorf(quorate.CodeInvalid, "the body did not arrive in full: %v", err)
}

func bodyTooLarge(limit int64) error {
	advice := ""
	if limit >= bodyBytesMax { // the limit of upkeep is fixed
		advice = core.SizeAdviceFor(int(limit * quorate.ArgsBytesMax / bodyBytesMax))
	}
	return quorate.Errorf(quorate.CodeTooLarge, "the body is over the limit of %d bytes%s", limit, advice)
}

// accountedReader takes memory for a body of unknown length as it arrives.
type accountedReader struct {
	body   io.Reader
	memory *share.Account
}

// Read implements io.Reader.
func (r accountedReader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if !r.memory.Grow(n) {
		return 0, callreply.ErrNoMemory
	}
	return n, err
}
