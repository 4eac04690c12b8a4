//go:build long

package s3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

func TestPut_PartsOvercomeFaults(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.fail("begin", 1, refuse(503, "SlowDown"))
		m.fail("part", 2, hangUp)
		m.fail("part", 1, hang) // the body does not fit into the buffer of the connection
		m.fail("complete", 2, func(w http.ResponseWriter, r *http.Request) {
			m.serve(httptest.NewRecorder(), r) // the answer is lost
			hangUp(w, r)
		})
		m.fail("complete", 1, refuse(200, "InternalError"))
		must(t, put(t.Context(), m.store(), "a", twoParts))
		if !bytes.Equal(m.objects["p/a"], twoParts) || len(m.uploads) != 0 {
			t.Errorf("%d bytes are stored, and %d uploads are left", len(m.objects["p/a"]), len(m.uploads))
		}
	})
}

func TestPut_EarlierObjectIsNoSuccess(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.objects["p/a"], m.marks["p/a"] = make([]byte, len(twoParts)), "earlier"
		m.fail("complete", 1, func(w http.ResponseWriter, r *http.Request) {
			m.with(func() { clear(m.uploads) })
			hangUp(w, r)
		})
		wantError(t, put(t.Context(), m.store(), "a", twoParts), "NoSuchUpload")
	})
}

func TestPut_SlowServerIsNoStall(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.fail("put", always, func(_ http.ResponseWriter, r *http.Request) {
			for err := error(nil); err == nil; time.Sleep(time.Second) {
				_, err = io.CopyN(io.Discard, r.Body, 64<<10)
			}
		})
		must(t, put(t.Context(), m.store(), "a", twoParts[:4<<20]))
		if m.count("put") != 1 {
			t.Errorf("%d attempts", m.count("put"))
		}
	})
}

func TestPut_FailureAbortsTheUpload(t *testing.T) {
	for want, fault := range map[string]func(m *mock, cancel func()) error{
		"the backup failed": func(*mock, func()) error { return errors.New("the backup failed") },
		"context canceled": func(_ *mock, cancel func()) error {
			cancel()
			return nil
		},
		"no progress": func(m *mock, _ func()) error {
			m.fail("part", always, hang)
			return nil
		},
		"did not confirm": func(m *mock, _ func()) error {
			m.fail("complete", always, reply("\n\n"))
			return nil
		},
		"InvalidPart": func(m *mock, _ func()) error {
			m.fail("complete", always, refuse(200, "InvalidPart"))
			return nil
		},
	} {
		withMock(t, func(t *testing.T, m *mock) {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			err := m.store().Put(ctx, "a", func(w io.Writer) error {
				w.Write(twoParts)
				return fault(m, cancel)
			})
			wantError(t, err, want)
			if m.count("begin") != 1 || len(m.uploads) != 0 || len(m.objects) != 0 {
				t.Errorf("%s: %d uploads and %d objects are left", want, len(m.uploads), len(m.objects))
			}
		})
	}
}

// The writer ignores the error of Write, and the abort fails too.
func TestPut_LostPart(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.fail("part", 1, refuse(400, "QuotaExceeded"))
		m.fail("abort", 1, refuse(403, "AccessDenied"))
		err := m.store().Put(t.Context(), "a", func(w io.Writer) error {
			w.Write(twoParts)
			w.Write([]byte("end"))
			return nil
		})
		wantError(t, err, "QuotaExceeded", "s3:AbortMultipartUpload")
		if len(m.objects) != 0 {
			t.Error("an object without a part is stored")
		}
	})
}

func TestPut_Limits(t *testing.T) {
	opened, err := Open("s3://bkt")
	must(t, err)
	partBytes := opened.(*store).partBytes
	var total int64
	for parts := range maxParts {
		total += int64(partBytes(parts))
	}
	if total>>30 != 796 || partBytes(0) != 16<<20 || partBytes(4999) != 16<<20 || partBytes(maxParts-1) != 256<<20 {
		t.Errorf("%d GiB, with a last part of %d bytes", total>>30, partBytes(maxParts-1))
	}
	withMock(t, func(t *testing.T, m *mock) {
		err := m.store().Put(t.Context(), "a", func(w io.Writer) error {
			u := w.(*upload)
			for _, size := range []int{300, mockPartBytes} {
				w.Write(twoParts[:size])
				if cap(u.pending) > min(2*size, mockPartBytes) {
					t.Errorf("%d bytes are held in %d", size, cap(u.pending))
				}
			}
			u.parts, u.sent = make([]types.CompletedPart, maxParts), total
			return nil
		})
		wantError(t, err, "limited to 796 GiB")
	})
}

func TestPut_RetriesACompletionThatEndsEarly(t *testing.T) {
	for _, answer := range []string{"", "\n\n", `<?xml version="1.0" encoding="UTF-8"?>` + "\n "} {
		withMock(t, func(t *testing.T, m *mock) {
			m.fail("complete", 2, reply("%s", answer))
			must(t, m.store().Put(t.Context(), "a", func(w io.Writer) error {
				_, err := w.Write(twoParts)
				return err
			}))
			if m.count("complete") != 3 || m.count("abort") != 0 || len(m.objects) != 1 {
				t.Errorf("%q: %d completions, %d aborts and %d objects", answer, m.count("complete"), m.count("abort"), len(m.objects))
			}
		})
	}
}
