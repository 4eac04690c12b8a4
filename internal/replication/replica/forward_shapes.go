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

// A request of MethodExecuteShaped names the shapes by which its calls were encoded, here or by a client:
//
//	┌──────────┬──────────────────┬──────────────────────────┐
//	│ digest   │ shapes           │ request of MethodExecute │
//	│ 32 bytes │ uvarint len, ... │                          │
//	└──────────┴──────────────────┴──────────────────────────┘
//
// The shapes are left out, with a length of 0. If the leader does not know the digest, it executes nothing and
// its reply is empty; then the request is sent again with them. So neither node keeps anything that a restart
// of the other one could make wrong. Any other reply is that of MethodExecute.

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
	// legacy is the last leader that did not serve MethodExecuteShaped.
	legacy legacyLeader

	// mu guards the fields below.
	mu sync.Mutex
	// others has the shapes that other nodes have sent, by their digests. bytes is their encoded size.
	others map[string]*shape.Calls
	bytes  int
}

func newForwardedShapes(service *quorate.Service) *forwardedShapes {
	var decoded []string // the APIs decode these results, to call their marshaling methods
	for _, op := range service.Operations() {
		if bridge.Signature(&op).OwnResult != nil {
			decoded = append(decoded, op.Name())
		}
	}
	typed := bridge.Shapes(service)
	return &forwardedShapes{typed: typed, byName: typed.WithoutResults(decoded...), others: make(map[string]*shape.Calls)}
}

// leading returns the first calls that have the same shapes, and these.
func (f *forwardedShapes) leading(calls []quorate.Call) ([]quorate.Call, *shape.Calls) {
	sent, own := bridge.Raw(&calls[0]).Shapes, f.byName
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
	encoded, rest := rest[size:][:length], rest[size:][length:]
	if string(digest) == f.typed.Digest() || string(digest) == f.byName.Digest() {
		return f.typed, rest, nil
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	if sent = f.others[string(digest)]; sent != nil {
		return sent, rest, nil
	}
	if length == 0 {
		return nil, nil, errShapesMissing
	}
	if sent, err = shape.DecodeCalls(string(digest), encoded); err != nil {
		return nil, nil, err
	}
	if f.bytes+len(encoded) > knownShapesBytesMax {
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
		s.serveCalls(from, sent, body, reply)
	}
}
