//go:build long

package s3

import (
	"bytes"
	"context"
	"errors"
	"io"
	"io/fs"
	"net/http"
	"testing"
	"testing/synctest"
	"time"
)

func TestGet_Resumes(t *testing.T) {
	data := content(1_000_000)
	for name, fault := range map[string]func(m *mock){
		"stall":                  func(m *mock) { m.fail("get", 1, m.cut(4, hang)) },
		"stall before any byte":  func(m *mock) { m.fail("get", 1, m.cut(0, hang)) },
		"each answer stalls":     func(m *mock) { m.fail("get", always, m.cut(progressBytes, hang)) },
		"each answer breaks off": func(m *mock) { m.fail("get", always, m.cut(progressBytes, hangUp)) },
		"slow down in between": func(m *mock) {
			m.fail("get", 3, refuse(503, "SlowDown"))
			m.fail("get", 1, m.cut(1000, hangUp))
		},
		"no ranges": func(m *mock) {
			m.fail("get", 1, func(w http.ResponseWriter, r *http.Request) { m.serve(w, withRange(r, "")) })
			m.fail("get", 1, m.cut(1000, hangUp))
		},
		"wrong range": func(m *mock) {
			m.fail("get", 1, func(w http.ResponseWriter, r *http.Request) { m.serve(w, withRange(r, "bytes=10000-")) })
			m.fail("get", 1, m.cut(1000, hangUp))
		},
	} {
		t.Run(name, func(t *testing.T) {
			withMock(t, func(t *testing.T, m *mock) {
				m.objects["p/a"] = data
				fault(m)
				ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
				defer cancel()
				if err := expect(ctx, m.store(), "a", data); err != nil {
					t.Errorf("the download did not resume: %v", err)
				}
				if _, open := m.conns(); open > 1 {
					t.Errorf("%d connections are open", open)
				}
			})
		})
	}
}

// withRange makes the mock answer with another range than the one that was requested and signed.
func withRange(r *http.Request, span string) *http.Request {
	return r.WithContext(context.WithValue(r.Context(), otherRange{}, span))
}

func TestGet_Fails(t *testing.T) {
	change := func(m *mock, f func()) {
		m.fail("get", 1, m.cut(100, func(w http.ResponseWriter, r *http.Request) {
			m.with(f)
			hangUp(w, r)
		}))
	}
	for want, fault := range map[string]func(m *mock){
		"no progress":    func(m *mock) { m.fail("get", always, m.cut(4, hang)) },
		"unexpected EOF": func(m *mock) { m.fail("get", always, m.cut(4, hangUp)) },
		"was replaced":   func(m *mock) { change(m, func() { m.objects["p/a"] = make([]byte, 1000) }) },
		"no ETag": func(m *mock) { // it could be another object, written in the same second
			m.fail("get", always, func(w http.ResponseWriter, r *http.Request) {
				http.ServeContent(&cutWriter{w, 600}, r, "", time.Unix(1, 0), bytes.NewReader(content(1000)))
			})
		},
		"deleted or replaced": func(m *mock) { change(m, func() { delete(m.objects, "p/a") }) },
	} {
		withMock(t, func(t *testing.T, m *mock) {
			m.objects["p/a"] = content(1000)
			fault(m)
			start := time.Now()
			err := expect(t.Context(), m.store(), "a", nil)
			wantError(t, err, "read s3://bkt/p/a", want)
			// A reader would blame the backup for these errors.
			if errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, fs.ErrNotExist) || time.Since(start) > 50*time.Second {
				t.Errorf("%v after %v", err, time.Since(start))
			}
		})
	}
}

func TestGet_SlowReaderIsNoStall(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.objects["p/a"] = content(1_000_000)
		file, err := m.store().Get(t.Context(), "a")
		must(t, err)
		defer file.Close()
		for range 10 {
			time.Sleep(time.Hour)
			_, err := io.CopyN(io.Discard, file, 100_000)
			must(t, err)
		}
		if m.count("get") != 1 {
			t.Errorf("%d requests", m.count("get"))
		}
	})
}

func TestGet_Close(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.objects["p/small"], m.objects["p/large"] = content(100_000), twoParts
		s := m.store()
		peek := func(name string) io.ReadCloser {
			file, err := s.Get(t.Context(), name)
			must(t, err)
			_, err = io.CopyN(io.Discard, file, 4)
			must(t, err)
			return file
		}
		for range 3 {
			must(t, peek("small").Close())
		}
		if dials, _ := m.conns(); dials != 1 {
			t.Errorf("the beginnings of small files took %d connections", dials)
		}
		start := time.Now()
		must(t, peek("large").Close())
		m.fail("get", always, m.cut(4, hang))
		must(t, peek("small").Close())
		file := peek("small")
		go io.Copy(io.Discard, file)
		synctest.Wait()
		must(t, file.Close())
		if _, open := m.conns(); open != 0 || time.Since(start) > time.Second {
			t.Errorf("%d connections are open after %v", open, time.Since(start))
		}
	})
}
