package client

import (
	"fmt"

	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/types/shape"
)

// Arguments are sent by position. So each connection begins with the shapes of the client's service, and the
// node refuses the calls that it would misread. A node knows most shapes by their digest: they are its own, or
// another connection has told them.

// helloShapesBytesMax bounds the shapes that are sent before the node has asked for them. It is the longest
// argument that a node reads before a login, which may have failed.
const helloShapesBytesMax = 16 << 10

// appendShapesCall appends QUORATE SHAPES <digest>, and the shapes unless they are larger than bytesMax.
func appendShapesCall(dst []byte, shapes *shape.Calls, bytesMax int) []byte {
	args := [][]byte{[]byte("SHAPES"), []byte(shapes.Digest())}
	if len(shapes.Encoded()) <= bytesMax {
		args = append(args, shapes.Encoded())
	}
	return resp.AppendCall(dst, "QUORATE", args...)
}

// confirmShapes reads the answer to QUORATE SHAPES, and sends the shapes if the node asks for them.
func (g *greeted) confirmShapes(shapes *shape.Calls) error {
	answer, err := g.replies.Read()
	if err == nil && answer.Text() == shape.Missing {
		if _, err = g.Write(appendShapesCall(nil, shapes, len(shapes.Encoded()))); err == nil {
			answer, err = g.replies.Read()
		}
	}
	if err := handshakeError(answer, err); err != nil {
		return err
	}
	if answer.Text() != "OK" {
		return fmt.Errorf("handshake: the answer to QUORATE SHAPES is %.40q", answer.Text())
	}
	return nil
}
