package transport

import (
	"io"
	"net"
)

// Parts of the protocol for external tests that speak it by hand.
const (
	HandshakesMax  = handshakesMax
	ConnectionsMax = connectionsMax
)

// Hello returns the hello of a dialer that wants to reach a node.
func Hello(class Class, group uint64, cluster ClusterID, from Member, wanted NodeID) []byte {
	bytes, err := hello{class: class, group: group, cluster: cluster, from: from, wanted: wanted}.append(nil)
	if err != nil {
		panic(err)
	}
	return bytes
}

// ReadAnswer reads the reply of an acceptor.
func ReadAnswer(conn net.Conn) (Reason, ClusterID, NodeID, error) {
	a, err := readHelloReply(conn)
	return a.status, a.cluster, a.node, err
}

// Accepted is the Reason of an accepted connection.
const Accepted = accepted

// CallFrame and the functions below return one encoded frame.
func CallFrame(id uint64, method Method, body []byte) []byte {
	return appendFrame(nil, frame{id: id, method: method, form: formCall, body: body})
}

func AnswerFrame(id uint64, body []byte) []byte {
	return appendFrame(nil, frame{id: id, form: formAnswer, body: body})
}

func PingFrame() []byte  { return appendFrame(nil, frame{form: formPing}) }
func PongFrame() []byte  { return appendFrame(nil, frame{form: formPong}) }
func ChunkFrame() []byte { return appendFrame(nil, frame{form: formChunk, body: []byte("x")}) }
func EndFrame() []byte   { return appendFrame(nil, frame{form: formEnd}) }

// Acceptance returns the reply of an acceptor.
func Acceptance(status Reason, cluster ClusterID, node NodeID) []byte {
	bytes, err := helloReply{status: status, cluster: cluster, node: node}.append(nil)
	if err != nil {
		panic(err)
	}
	return bytes
}

// ReadHello reads a hello.
func ReadHello(conn io.Reader) (Class, error) {
	p, err := readHello(conn)
	return p.class, err
}
