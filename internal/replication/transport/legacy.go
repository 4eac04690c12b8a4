package transport

import (
	"encoding/binary"
	"errors"
	"net"
)

// Legacy(v0.1.0): this file recognizes a node of that release, in order to explain why a dial fails.

// The handshake of release v0.1.0 has version 1 too, but no starts. Such a node finds no checksum where it
// expects one, and closes the connection. So does a node that requires TLS, so the dialer has to ask again.

// errLegacy is the error of a dial to a node of that release.
var errLegacy = errors.New("it runs the older Quorate release v0.1.0, which cannot be in a cluster with this one; stop it, and convert its data directory with the command migrate")

// greetLegacy succeeds if a node answers a hello in the form of release v0.1.0.
func greetLegacy(conn net.Conn) error {
	// The group is 0, so that node refuses the connection. The padding lets any other node find a wrong checksum
	// immediately.
	var request [helloFixedBytes + checksumBytes]byte
	const end = helloFixedBytes - startsBytes
	copy(request[:], append([]byte(magic), 1, byte(Probe)))
	binary.LittleEndian.PutUint32(request[end:], checksum(request[:end]))
	if _, err := conn.Write(request[:]); err != nil {
		return err
	}
	var reply [replyFixedBytes + addressBytesMax + checksumBytes]byte
	_, err := readChecksummed(conn, reply[:], replyFixedBytes-startsBytes, oneVersion)
	return err
}
