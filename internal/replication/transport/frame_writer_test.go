package transport_test

import (
	"bytes"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/pki"
)

// A sender writes its frame itself, until the socket is full. It must not wait then, and the writer must send the rest without
// another frame to wake it. Each count of frames ends at another stage: before, within or after the frame that fills the socket.
func TestTransport_Send_FillsTheSocketWithoutWaiting(t *testing.T) {
	for _, secure := range []bool{false, true} {
		for count := 1; count <= 8; count++ {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld()
				if secure {
					w.tls, _ = openSecret(t, pki.NewSecret())
				}
				a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Control))
				mustEcho(t, a, b, transport.Control)
				w.network.CutOneWay("a", "b")
				began := time.Now()
				bodyOf := func(i int) []byte { return bytes.Repeat([]byte{byte(i)}, 60_000) }
				answers := make(chan []byte, count)
				for i := range count {
					if err := a.Send(b.member, transport.Control, echo, bodyOf(i), func(body []byte, _ error) { answers <- body }); err != nil {
						t.Fatal(err)
					}
				}
				synctest.Wait()
				w.network.HealOneWay("a", "b")
				for i := range count {
					if !bytes.Equal(<-answers, bodyOf(i)) {
						t.Errorf("TLS %v: frame %d of %d got another answer", secure, i, count)
					}
				}
				if took := time.Since(began); took > 0 {
					t.Errorf("TLS %v: %d frames took %v", secure, count, took)
				}
			})
		}
	}
}
