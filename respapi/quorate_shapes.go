package respapi

import (
	"sync"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/types/shape"
)

// quorateShapes answers QUORATE SHAPES <digest> [<shapes>], by which a client names the shapes of the calls
// in its later frames. The answer is OK, or MISSING if the server needs the shapes and not only their digest.
func quorateShapes(c *conn, args [][]byte) {
	if len(args) > 4 {
		c.reply(ErrorReply(errorf("usage: QUORATE SHAPES <digest> [<json>]")))
		return
	}
	digest := string(args[2])
	told := bridge.Service(c.server.config.Service).CallShapes()
	if digest != told.Digest() {
		told = c.server.shapes.use(digest)
	}
	if told == nil && len(args) == 3 {
		c.replySimple(shape.Missing)
		return
	}
	if told == nil {
		var err error
		told, err = c.server.shapes.add(digest, args[3], c.held.Sibling())
		if err != nil {
			c.reply(ErrorReply(err))
			return
		}
	}
	c.server.shapes.release(c.shapes)
	c.shapes = told
	c.replyOK()
}

// decodedShapesFactor is about how many bytes of memory one byte of encoded shapes takes, once they are
// decoded and compared.
const decodedShapesFactor = 8

// clientShapes holds the shapes of the clients whose service differs from that of the server. All
// connections of one release share them.
type clientShapes struct {
	// mu guards byDigest and its elements.
	mu       sync.Mutex
	byDigest map[string]*sharedShapes
}

// sharedShapes is the shapes of one release.
type sharedShapes struct {
	calls *shape.Calls
	// conns counts the connections that use them, and is over 0.
	conns int
	// memory charges them to the address that sent them first.
	memory *share.Account
}

// use returns the shapes that have a digest, or nil. They must be released.
func (s *clientShapes) use(digest string) *shape.Calls {
	s.mu.Lock()
	defer s.mu.Unlock()
	shared := s.byDigest[digest]
	if shared == nil {
		return nil
	}
	shared.conns++
	return shared.calls
}

// add decodes shapes, which must be released. It takes over memory.
func (s *clientShapes) add(digest string, encoded []byte, memory *share.Account) (*shape.Calls, error) {
	if !memory.Grow(decodedShapesFactor * len(encoded)) {
		return nil, callreply.ErrNoMemory
	}
	calls, err := shape.DecodeCalls(digest, encoded)
	if err != nil {
		memory.Close()
		return nil, errorf("%v", err)
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if shared := s.byDigest[digest]; shared != nil { // another connection was faster
		memory.Close()
		shared.conns++
		return shared.calls, nil
	}
	if s.byDigest == nil {
		s.byDigest = make(map[string]*sharedShapes)
	}
	s.byDigest[digest] = &sharedShapes{calls: calls, conns: 1, memory: memory}
	return calls, nil
}

// release ends one use of shapes. It ignores those that it does not hold.
func (s *clientShapes) release(calls *shape.Calls) {
	s.mu.Lock()
	defer s.mu.Unlock()
	shared := s.byDigest[calls.Digest()]
	if shared == nil || shared.calls != calls {
		return
	}
	shared.conns--
	if shared.conns == 0 {
		shared.memory.Close()
		delete(s.byDigest, calls.Digest())
	}
}
