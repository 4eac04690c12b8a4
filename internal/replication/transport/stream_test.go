package transport_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/internal/replication/transport"
)

// uploaded is what a stream handler received.
type uploaded struct {
	header string
	bytes  int
	sum    uint32
	err    error
}

// uploads reads each stream to its end and answers its length.
func uploads(seen *[]uploaded) serve {
	return func(p *transport.Transport) {
		p.HandleStream(upload, func(_ context.Context, _ transport.Member, header []byte, body io.Reader) ([]byte, error) {
			all, err := io.ReadAll(body)
			*seen = append(*seen, uploaded{string(header), len(all), crc32.ChecksumIEEE(all), err})
			if err != nil {
				return nil, err
			}
			return fmt.Append(nil, len(all), " bytes"), nil
		})
	}
}

func TestTransport_Stream(t *testing.T) {
	large := bytes.Repeat([]byte("0123456789abcdef"), 300_000) // 4.8 MB
	for name, body := range map[string]io.Reader{
		"empty":            strings.NewReader(""),
		"small":            strings.NewReader("x"),
		"large":            bytes.NewReader(large),
		"byte by byte":     iotest.OneByteReader(bytes.NewReader(large[:1000])),
		"end with content": iotest.DataErrReader(bytes.NewReader(large)),
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				want, err := io.ReadAll(body)
				if err != nil {
					t.Fatal(err)
				}
				var seen []uploaded
				w := newWorld()
				a, b := w.mustStart(t, "a"), w.mustStart(t, "b", uploads(&seen))
				answer, err := a.Stream(t.Context(), b.member, upload, []byte("snapshot 7"), bytes.NewReader(want))
				if err != nil || string(answer) != fmt.Sprint(len(want), " bytes") {
					t.Errorf("Stream = %q, %v", answer, err)
				}
				if got := (uploaded{"snapshot 7", len(want), crc32.ChecksumIEEE(want), nil}); len(seen) != 1 || seen[0] != got {
					t.Errorf("seen %+v, want %+v", seen, got)
				}
				synctest.Wait()
				if a.Stats().Connections != 0 || b.Stats().Connections != 0 {
					t.Errorf("connections are left: %+v, %+v", a.Stats(), b.Stats())
				}
			})
		})
	}
}

func TestTransport_Stream_BodyFails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen []uploaded
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", uploads(&seen))
		broken := fmt.Errorf("disk on fire: %w", io.EOF) // not io.EOF itself
		_, err := a.Stream(t.Context(), b.member, upload, nil, io.MultiReader(strings.NewReader("half"), iotest.ErrReader(broken)))
		if !errors.Is(err, broken) || sent(err) != "maybe" {
			t.Errorf("Stream = %v", err)
		}
		synctest.Wait()
		if len(seen) != 1 || seen[0].bytes != 4 || !errors.Is(seen[0].err, transport.ErrAborted) || errors.Is(seen[0].err, io.EOF) || !strings.Contains(seen[0].err.Error(), "disk on fire") {
			t.Errorf("seen %+v", seen)
		}
	})
}

func TestTransport_Stream_Cancelled(t *testing.T) {
	for name, body := range map[string]io.Reader{
		"while it sends":  zeros{},
		"while it pauses": &pausing{first: "half", pause: time.Minute},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var seen error
				w := newWorld()
				a, b := w.mustStart(t, "a"), w.mustStart(t, "b", func(p *transport.Transport) {
					p.HandleStream(upload, func(_ context.Context, _ transport.Member, _ []byte, body io.Reader) ([]byte, error) {
						buffer := make([]byte, 64<<10)
						for seen == nil {
							_, seen = body.Read(buffer)
							time.Sleep(10 * time.Millisecond)
						}
						return nil, nil
					})
				})
				ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
				defer cancel()
				_, err := a.Stream(ctx, b.member, upload, nil, body)
				if !errors.Is(err, context.DeadlineExceeded) || sent(err) != "maybe" {
					t.Errorf("Stream = %v", err)
				}
				time.Sleep(time.Second)
				synctest.Wait()
				if !errors.Is(seen, transport.ErrAborted) || errors.Is(seen, io.EOF) {
					t.Errorf("the receiver saw %v", seen)
				}
			})
		})
	}
}

// pausing is a body that gives something, pauses, and ends.
type pausing struct {
	first string
	pause time.Duration
}

func (p *pausing) Read(into []byte) (int, error) {
	if p.first == "" {
		time.Sleep(p.pause)
		return 0, io.EOF
	}
	n := copy(into, p.first)
	p.first = p.first[n:]
	return n, nil
}

func TestTransport_Stream_SlowBodyAndHandler(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", func(p *transport.Transport) {
			p.HandleStream(upload, func(_ context.Context, _ transport.Member, _ []byte, body io.Reader) ([]byte, error) {
				time.Sleep(time.Minute) // before the first byte
				_, err := io.Copy(io.Discard, body)
				time.Sleep(time.Minute) // after the last
				return []byte("restored"), err
			})
		})
		start := time.Now()
		body := io.MultiReader(io.LimitReader(zeros{}, 8<<20), &pausing{pause: 20 * time.Second})
		answer, err := a.Stream(t.Context(), b.member, upload, nil, body)
		if string(answer) != "restored" || err != nil {
			t.Errorf("Stream = %q, %v after %v", answer, err, time.Since(start))
		}
	})
}

// A sender that is alive but sends nothing more does not hold up the receiver.
func TestTransport_Stream_Stalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		waited := make(chan time.Duration, 1)
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", func(p *transport.Transport) {
			p.HandleStream(upload, func(_ context.Context, _ transport.Member, _ []byte, body io.Reader) ([]byte, error) {
				began := time.Now()
				_, err := io.Copy(io.Discard, body)
				waited <- time.Since(began)
				return nil, err
			})
		})
		if _, err := a.Stream(t.Context(), b.member, upload, nil, &pausing{first: "x", pause: time.Hour}); err == nil {
			t.Error("the stream was accepted")
		}
		if took := <-waited; took > 40*time.Second {
			t.Errorf("the receiver waited for %v", took)
		}
	})
}

// counting is an endless body that counts what was read.
type counting struct{ bytes atomic.Int64 }

func (c *counting) Read(p []byte) (int, error) {
	c.bytes.Add(int64(len(p)))
	return len(p), nil
}

func TestTransport_Stream_BoundsReadAhead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", func(p *transport.Transport) {
			p.HandleStream(upload, func(context.Context, transport.Member, []byte, io.Reader) ([]byte, error) {
				time.Sleep(time.Minute)
				return nil, errors.New("changed its mind")
			})
		})
		body := new(counting)
		time.AfterFunc(30*time.Second, func() {
			if got := body.bytes.Load(); got > 4<<20 {
				t.Errorf("%d bytes were read while the handler took none", got)
			}
		})
		if _, err := a.Stream(t.Context(), b.member, upload, nil, body); sent(err) != "answered" {
			t.Errorf("Stream = %v", err)
		}
	})
}

func TestTransport_Stream_ToSilentPeer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var seen []uploaded
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", uploads(&seen))
		time.AfterFunc(time.Minute, func() { w.network.Cut("a", "b") })
		body := io.MultiReader(&trickle{left: 60}, zeros{})
		start := time.Now()
		_, err := a.Stream(t.Context(), b.member, upload, nil, body)
		if took := time.Since(start) - time.Minute; sent(err) != "maybe" || took > 12*time.Second {
			t.Errorf("Stream = %v, %v after the cut", err, took)
		}
		time.Sleep(12 * time.Second)
		synctest.Wait()
		if len(seen) != 1 || !errors.Is(seen[0].err, transport.ErrAborted) {
			t.Errorf("seen %+v", seen)
		}
	})
}

// trickle gives one byte each second.
type trickle struct{ left int }

func (r *trickle) Read(p []byte) (int, error) {
	if r.left == 0 {
		return 0, io.EOF
	}
	r.left--
	time.Sleep(time.Second)
	p[0] = 'x'
	return 1, nil
}

func TestTransport_Stream_AnsweredEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		full := &transport.CodedError{Code: transport.CodeNoSpace, Text: "no room for a snapshot"}
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", func(p *transport.Transport) {
			p.HandleStream(upload, func(_ context.Context, _ transport.Member, header []byte, body io.Reader) ([]byte, error) {
				if string(header) == "known" {
					return []byte("have it"), nil
				}
				io.ReadFull(body, make([]byte, 1<<20))
				return nil, full
			})
		})
		answer, err := a.Stream(t.Context(), b.member, upload, []byte("known"), zeros{})
		if string(answer) != "have it" || err != nil {
			t.Errorf("Stream = %q, %v", answer, err)
		}
		_, err = a.Stream(t.Context(), b.member, upload, nil, zeros{})
		var remote *transport.RemoteError
		if !errors.As(err, &remote) || remote.Text != full.Error() || remote.Code != full.Code {
			t.Errorf("Stream = %v", err)
		}
		_, err = a.Stream(t.Context(), b.member, 99, nil, zeros{})
		if !errors.As(err, &remote) || remote.Text != "method 99 is not served on bulk connections" {
			t.Errorf("Stream = %v", err)
		}
		_, err = a.Stream(t.Context(), b.member, upload, make([]byte, 1<<20+1), zeros{})
		if sent(err) != "unsent" {
			t.Errorf("Stream with a header above the limit = %v", err)
		}
	})
}

func TestStreamHandler_CancelledWithConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var ended time.Time
		w := newWorld()
		a, b := w.mustStart(t, "a"), w.mustStart(t, "b", func(p *transport.Transport) {
			p.HandleStream(upload, func(ctx context.Context, _ transport.Member, _ []byte, body io.Reader) ([]byte, error) {
				io.Copy(io.Discard, body)
				<-ctx.Done() // still busy with what it got
				ended = time.Now()
				return nil, nil
			})
		})
		start := time.Now()
		time.AfterFunc(time.Second, func() { w.network.Break("a", "b") })
		if _, err := a.Stream(t.Context(), b.member, upload, nil, strings.NewReader("all")); sent(err) != "maybe" {
			t.Errorf("Stream = %v", err)
		}
		synctest.Wait()
		if ended.Sub(start) != time.Second {
			t.Errorf("the handler learned of it after %v", ended.Sub(start))
		}
	})
}
