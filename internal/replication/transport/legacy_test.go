package transport_test

import (
	"encoding/binary"
	"hash/crc32"
	"io"
	"net"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/pki"
)

// answerAsFirstRelease is the acceptor of release v0.1.0, for a node of another group.
func answerAsFirstRelease(conn net.Conn) {
	defer conn.Close()
	seal := func(text []byte) []byte {
		return binary.LittleEndian.AppendUint32(text[:len(text):len(text)], crc32.Checksum(text, crc32.MakeTable(crc32.Castagnoli)))
	}
	hello := make([]byte, 48)
	if _, err := io.ReadFull(conn, hello); err != nil || string(hello[:5]) != "QRT1\x01" {
		return
	}
	rest := make([]byte, int(hello[6])+4)
	if _, err := io.ReadFull(conn, rest); err != nil {
		return
	}
	if hello = append(hello, rest...); string(seal(hello[:len(hello)-4])) == string(hello) {
		conn.Write(seal(append([]byte("QRT1\x01\x02"), make([]byte, 26)...)))
		io.Copy(io.Discard, conn)
	}
}

func TestTransport_Call_ToFirstRelease(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		l, err := w.network.Listen("old")
		if err != nil {
			t.Fatal(err)
		}
		defer l.Close()
		go func() {
			for conn, err := l.Accept(); err == nil; conn, err = l.Accept() {
				go answerAsFirstRelease(conn)
			}
		}()
		plain := w.mustStart(t, "plain")
		w.tls, _ = openSecret(t, pki.NewSecret())
		secure := w.mustStart(t, "secure")
		for _, c := range []struct {
			from     *node
			to, want string
		}{
			{plain, "old", "older Quorate release v0.1.0"},
			{secure, "old", "older Quorate release v0.1.0"},
			{plain, "secure", "does it have a secret"},
			{secure, "plain", "does it have the secret"},
		} {
			_, err := c.from.Call(t.Context(), transport.Member{Addr: c.to}, transport.Probe, echo, nil)
			if err == nil || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s calls %s: %v, want %q", c.from.member.Addr, c.to, err, c.want)
			}
		}
	})
}
