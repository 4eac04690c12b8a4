package transport

// A connection begins with one message in each direction. All numbers are little-endian. The
// dialer sends a hello:
//
//	offset 0       4         5       6        7      8       16        32     40       48       192
//	       +-------+---------+-------+--------+------+-------+---------+------+--------+--------+--- - - --+--------+
//	       | magic | version | class | length | zero | group | cluster | node | wanted | starts | address  | crc32c |
//	       +-------+---------+-------+--------+------+-------+---------+------+--------+--------+--- - - --+--------+
//	       | 4     | 1       | 1     | 1      | 1    | 8     | 16      | 8    | 8      | 144    | length   | 4      |
//
//	magic    "QRT1"
//	version  1
//	class    the class of the connection (class.go)
//	length   bytes of the address
//	group    the raft group; 1 today
//	cluster  the cluster of the dialer; zero: none yet
//	node     the id of the dialer; zero: none yet (only for Probe)
//	wanted   the node that the dialer wants to reach; zero: any
//	starts   of the dialer, see below
//	address  the address of the dialer's own peer port
//	crc32c   CRC-32C (Castagnoli) of all bytes before
//
// and the acceptor replies:
//
//	offset 0       4         5        6        7      8         24     32       176
//	       +-------+---------+--------+--------+------+---------+------+--------+--- - - --+--------+
//	       | magic | version | status | length | zero | cluster | node | starts | message  | crc32c |
//	       +-------+---------+--------+--------+------+---------+------+--------+--- - - --+--------+
//	       | 4     | 1       | 1      | 1      | 1    | 16      | 8    | 144    | length   | 4      |
//
//	status   0 accepted, else the Reason of the refusal; the connection ends
//	cluster  the cluster of the acceptor; zero: none yet
//	node     the id of the acceptor
//	starts   of the acceptor
//	message  explains a refusal
//
// The starts of a node are how often it has started with its data directory, the last index of its
// log, and the random ids of its 16 newest starts, the current one first:
//
//	       +-------+------------+---- - - ----+
//	       | count | last index | ids         |
//	       +-------+------------+---- - - ----+
//	       | 8     | 8          | 16 x 8      |
//
// The first five bytes of both messages and the layout of the reply are the same in all versions,
// so that two versions can tell each other why they refuse the connection. An acceptor that does
// not know the version replies without reading on. Bytes that do not begin with the magic, or whose
// checksum is wrong, get no reply.
//
// Example: node 0102030405060708 of cluster 000102030405060708090a0b0c0d0e0f at "n1:7000" dials any
// node of group 1 for a Control connection:
//
//	51 52 54 31              "QRT1"
//	01 02 07 00              version 1, class Control, 7 bytes of address
//	01 00 00 00 00 00 00 00  group 1
//	00 01 02 03 04 05 06 07  cluster
//	08 09 0a 0b 0c 0d 0e 0f
//	01 02 03 04 05 06 07 08  node
//	00 00 00 00 00 00 00 00  wanted: any
//	02 00 00 00 00 00 00 00  its second start
//	2c 01 00 00 00 00 00 00  last index 300
//	aa aa aa aa aa aa aa aa  ids of the second and the first start, then zeros
//	bb bb bb bb bb bb bb bb
//	6e 31 3a 37 30 30 30     "n1:7000"
//	c5 21 18 7c              crc32c

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

const (
	magic = "QRT1"
	// ProtocolVersion is the version of the handshake and of frames.
	ProtocolVersion = 1

	// stableBytes is the length of the part that all versions have in common.
	stableBytes = 5
	// helloFixedBytes is the length of a hello before the address.
	helloFixedBytes = 48 + startsBytes
	// replyFixedBytes is the length of a reply before the message.
	replyFixedBytes = 32 + startsBytes
	// addressBytesMax is the largest length that fits one byte. It also bounds the message.
	addressBytesMax = 255
	// checksumBytes is the length of the checksum at the end of both messages.
	checksumBytes = 4
)

// errNotHandshake is wrapped by the errors of bytes that are not a handshake of this protocol.
var errNotHandshake = errors.New("not a handshake of a node")

// errVersion is wrapped by the errors of a handshake in another version.
var errVersion = errors.New("another version of the protocol between nodes")

// hello is the first message of a dialer.
type hello struct {
	class   Class
	group   uint64
	cluster ClusterID
	from    Member
	wanted  NodeID
	starts  Starts
}

// append appends the encoded hello to dst.
func (h hello) append(dst []byte) ([]byte, error) {
	node, err := h.from.ID.bytes()
	if err != nil {
		return nil, fmt.Errorf("own id: %w", err)
	}
	wanted, err := h.wanted.bytes()
	if err != nil {
		return nil, fmt.Errorf("wanted id: %w", err)
	}
	if len(h.from.Addr) > addressBytesMax {
		return nil, fmt.Errorf("own address has %d bytes, limit %d", len(h.from.Addr), addressBytesMax)
	}
	start := len(dst)
	dst = append(dst, magic...)
	dst = append(dst, ProtocolVersion, byte(h.class), byte(len(h.from.Addr)), 0)
	dst = binary.LittleEndian.AppendUint64(dst, h.group)
	dst = append(dst, h.cluster[:]...)
	dst = append(dst, node[:]...)
	dst = append(dst, wanted[:]...)
	dst = h.starts.append(dst)
	dst = append(dst, h.from.Addr...)
	return binary.LittleEndian.AppendUint32(dst, checksum(dst[start:])), nil
}

// readHello reads a hello and no byte more. It stops at the first byte that cannot be part of one.
func readHello(source io.Reader) (hello, error) {
	var buffer [helloFixedBytes + addressBytesMax + checksumBytes]byte
	text, err := readChecksummed(source, buffer[:], helloFixedBytes, oneVersion)
	if err != nil {
		return hello{}, err
	}
	return hello{
		class:   Class(text[5]),
		group:   binary.LittleEndian.Uint64(text[8:]),
		cluster: ClusterID(text[16:32]),
		from:    Member{ID: nodeIDOf([nodeIDBytes]byte(text[32:40])), Addr: string(text[helloFixedBytes:])},
		wanted:  nodeIDOf([nodeIDBytes]byte(text[40:48])),
		starts:  readStarts(text[48:]),
	}, nil
}

// helloReply is the answer of an acceptor.
type helloReply struct {
	// version is the version of the acceptor. append always writes ProtocolVersion.
	version uint8
	status  Reason
	cluster ClusterID
	node    NodeID
	starts  Starts
	message string
}

// append appends the encoded reply to dst. It cuts a long message.
func (r helloReply) append(dst []byte) ([]byte, error) {
	node, err := r.node.bytes()
	if err != nil {
		return nil, fmt.Errorf("own id: %w", err)
	}
	message := r.message[:min(len(r.message), addressBytesMax)]
	start := len(dst)
	dst = append(dst, magic...)
	dst = append(dst, ProtocolVersion, byte(r.status), byte(len(message)), 0)
	dst = append(dst, r.cluster[:]...)
	dst = append(dst, node[:]...)
	dst = r.starts.append(dst)
	dst = append(dst, message...)
	return binary.LittleEndian.AppendUint32(dst, checksum(dst[start:])), nil
}

// readHelloReply reads a reply and no byte more. It accepts every version, because a newer or older
// node may refuse the connection.
func readHelloReply(source io.Reader) (helloReply, error) {
	var buffer [replyFixedBytes + addressBytesMax + checksumBytes]byte
	text, err := readChecksummed(source, buffer[:], replyFixedBytes, anyVersion)
	if err != nil {
		return helloReply{}, err
	}
	return helloReply{
		version: text[4],
		status:  Reason(text[5]),
		cluster: ClusterID(text[8:24]),
		node:    nodeIDOf([nodeIDBytes]byte(text[24:32])),
		starts:  readStarts(text[32:]),
		message: string(text[replyFixedBytes:]),
	}, nil
}

// versions is which versions of a message are accepted.
type versions bool

const (
	oneVersion versions = false
	anyVersion versions = true
)

// readChecksummed reads what both messages have in common: the magic and version, a fixed part with
// the length of the rest at offset 6, the rest, and the checksum. It returns all but the checksum.
func readChecksummed(source io.Reader, buffer []byte, fixed int, which versions) ([]byte, error) {
	if _, err := io.ReadFull(source, buffer[:stableBytes]); err != nil {
		return nil, err
	}
	if string(buffer[:len(magic)]) != magic {
		return nil, errNotHandshake
	}
	if version := buffer[4]; version != ProtocolVersion && which == oneVersion {
		return nil, fmt.Errorf("%w: %d", errVersion, version)
	}
	if _, err := io.ReadFull(source, buffer[stableBytes:fixed]); err != nil {
		return nil, err
	}
	end := fixed + int(buffer[6])
	if _, err := io.ReadFull(source, buffer[fixed:end+checksumBytes]); err != nil {
		return nil, err
	}
	if binary.LittleEndian.Uint32(buffer[end:]) != checksum(buffer[:end]) {
		return nil, fmt.Errorf("%w: wrong checksum", errNotHandshake)
	}
	if buffer[7] != 0 {
		return nil, fmt.Errorf("%w: byte 7 is not zero", errNotHandshake)
	}
	return buffer[:end], nil
}
