package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"slices"
	"sync"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/types/shape"
)

// This file tells the leader how the arguments of forwarded calls were encoded.
//
// Arguments are encoded by position, without names or types. During a rolling upgrade, the sender's release of the
// service may have other types than the leader's, and the leader could misread them. So each request names the shapes
// of its calls: a description of the types of the program that encoded them, which is the follower or its client. The
// leader refuses a call that it would misread. Shapes are large, so a request usually has only their digest.
//
// Callers and handlers use forwardedShapes concurrently. Its mutex guards the leader's cache of the shapes of others.
//
// A request of MethodExecuteShaped is:
//
//	┌──────────┬──────────────────┬──────────────────────────┐
//	│ digest   │ shapes           │ the rest: see forward.go │
//	│ 32 bytes │ uvarint len, ... │                          │
//	└──────────┴──────────────────┴──────────────────────────┘
//
// The shapes are left out, with a length of 0. If the leader does not know the digest, it executes nothing and
// its reply is empty; then the request is sent again with them. So neither node keeps anything that a restart
// of the other one could make wrong. Any other reply has the replies to the calls.

// shapesHeaderBytes is the length of a digest and of shapes that are left out.
const shapesHeaderBytes = shape.DigestBytes + 1

// knownShapesBytesMax bounds the encoded shapes of other releases that a leader keeps: those of hundreds of
// services with a hundred operations each.
const knownShapesBytesMax = 8 << 20

// forwardedShapes is what a node knows about the shapes of forwarded calls.
type forwardedShapes struct {
	// typed is the shapes of the service. byName lacks most results: it is for calls from HTTP and Redis, whose
	// callers get the result as the leader has named it.
	typed, byName *shape.Calls

	// mu guards the fields below.
	mu sync.Mutex
	// others has the shapes that other nodes have sent, by their digests. bytes is their encoded size.
	others map[string]*shape.Calls
	bytes  int
}

func newForwardedShapes(service *quorate.Service) *forwardedShapes {
	var decoded []string // the APIs decode these results, to call their marshaling methods
	for _, op := range service.Operations() {
		if bridge.Operation(&op).Signature().OwnResult != nil {
			decoded = append(decoded, op.Name())
		}
	}
	typed := bridge.Service(service).CallShapes()
	return &forwardedShapes{typed: typed, byName: typed.WithoutResults(decoded...), others: make(map[string]*shape.Calls)}
}

// leading returns the first calls that have the same shapes, and those shapes.
func (f *forwardedShapes) leading(calls []quorate.Call) ([]quorate.Call, *shape.Calls) {
	sent := bridge.Raw(&calls[0]).Shapes // nil unless a client has encoded the call
	own := f.byName
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		if raw.Shapes != sent {
			calls = calls[:i]
			break
		}
		if raw.Once { // it was made in Go
			own = f.typed
		}
	}
	if sent == nil {
		return calls, own
	}
	return calls, sent
}

// appendShapesHeader begins a request of MethodExecuteShaped without the shapes.
func appendShapesHeader(dst []byte, shapes *shape.Calls) []byte {
	return append(append(dst, shapes.Digest()...), 0)
}

// withShapes returns a copy of a request of MethodExecuteShaped that has the shapes.
func withShapes(request []byte, shapes *shape.Calls) []byte {
	length := binary.AppendUvarint(nil, uint64(len(shapes.Encoded())))
	return slices.Concat(request[:shape.DigestBytes], length, shapes.Encoded(), request[shapesHeaderBytes:])
}

// errShapesMissing means that a request has only the digest of shapes that this node does not know.
var errShapesMissing = errors.New("the shapes are missing")

// read returns the shapes of a request of MethodExecuteShaped, and the rest of it.
func (f *forwardedShapes) read(request []byte) (sent *shape.Calls, rest []byte, err error) {
	digest := request[:min(len(request), shape.DigestBytes)]
	rest = request[len(digest):]
	length, size := binary.Uvarint(rest)
	if size <= 0 || length > uint64(len(rest)-size) {
		return nil, nil, errors.New("the shapes of the calls are truncated")
	}
	encoded := rest[size:][:length]
	rest = rest[size:][length:]
	if string(digest) == f.typed.Digest() || string(digest) == f.byName.Digest() {
		return f.typed, rest, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if known := f.others[string(digest)]; known != nil {
		return known, rest, nil
	}
	if length == 0 {
		return nil, nil, errShapesMissing
	}
	sent, err = shape.DecodeCalls(string(digest), encoded)
	if err != nil {
		return nil, nil, err
	}
	if f.bytes+len(encoded) > knownShapesBytesMax {
		// It is safe to forget any shapes: the leader asks for them again.
		clear(f.others)
		f.bytes = 0
	}
	f.others[sent.Digest()] = sent
	f.bytes += len(encoded)
	return sent, rest, nil
}

// serveExecuteShaped serves the calls that another node has forwarded.
func (s *server) serveExecuteShaped(_ context.Context, from transport.Member, body []byte, reply func([]byte, error)) {
	sent, body, err := s.shapes.read(body)
	switch {
	case errors.Is(err, errShapesMissing):
		reply(nil, nil)
	case err != nil:
		reply(nil, err)
	default:
		s.serveCalls(from, sent, nil, body, reply)
	}
}
