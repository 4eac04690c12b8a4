package delay

import (
	"io"
	"net"
	"testing"
	"testing/synctest"
	"time"
)

func TestCarry_DelaysOverlap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const oneWay, gap, text = 20 * time.Millisecond, time.Millisecond, "abc"
		from, sender := io.Pipe()
		receiver, to := io.Pipe()
		go carry(from, to, oneWay, time.Sleep)
		began := time.Now()
		go func() {
			defer sender.Close()
			for i := range len(text) {
				_, _ = sender.Write([]byte{text[i]})
				time.Sleep(gap)
			}
		}()
		for i := range len(text) {
			var got [1]byte
			_, err := receiver.Read(got[:])
			took, want := time.Since(began), oneWay+time.Duration(i)*gap
			if err != nil || got[0] != text[i] || took != want {
				t.Errorf("got %q after %v, %v; want %q after %v", got, took, err, text[i], want)
			}
		}
	})
}

func TestLink_DelaysBothDirections(t *testing.T) {
	const roundTrip = 20 * time.Millisecond
	echo, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer echo.Close()
	go func() {
		conn, err := echo.Accept()
		if err == nil {
			defer conn.Close()
			_, _ = io.Copy(conn, conn)
		}
	}()
	link, err := Listen("127.0.0.1:0", echo.Addr().String(), roundTrip)
	if err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", link.Addr())
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	began := time.Now()
	_, _ = conn.Write([]byte("ping")) // the read fails if this does
	got := make([]byte, 4)
	_, err = io.ReadFull(conn, got)
	if took := time.Since(began); err != nil || string(got) != "ping" || took < roundTrip {
		t.Errorf("got %q after %v, %v", got, took, err)
	}
	err = link.Close()
	if err != nil {
		t.Error(err)
	}
	_, err = conn.Read(got)
	if err == nil {
		t.Error("the connection outlived the link")
	}
}
