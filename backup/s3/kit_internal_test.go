//go:build long

package s3

import (
	"bytes"
	"context"
	"crypto/hmac"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/xml"
	"fmt"
	"hash/crc32"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/test/memnet"
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) {
	testkit.IsolateFromAWS()
	os.Setenv("HTTP_PROXY", "http://127.0.0.1:1")
	os.Setenv("NO_PROXY", "localhost")
	m.Run()
}

// mock is an S3 server with the bucket "bkt", on a network in memory. It gets the connections of its stores whatever
// their address, so no request leaves the process. The secret of a key is "secret of KEY".
type mock struct {
	t       *testing.T
	network *memnet.Network

	mu sync.Mutex
	// fault sees each request first, and returns true if it has answered.
	fault       func(w http.ResponseWriter, r *http.Request) bool
	objects     map[string][]byte
	marks       map[string]string // by key
	uploads     map[string]*mockUpload
	requests    []*http.Request
	dials, open int
	pageSize    int
}

type mockUpload struct {
	key, mark     string
	begun, active time.Time
	parts         map[int][]byte
}

// withMock runs a test in a bubble, with a key in the variables.
func withMock(t *testing.T, test func(*testing.T, *mock)) {
	t.Helper()
	setenv(t, "AWS_ACCESS_KEY_ID=env", "AWS_SECRET_ACCESS_KEY=secret of env", "AWS_ENDPOINT_URL=")
	synctest.Test(t, func(t *testing.T) {
		m := &mock{t: t, network: memnet.New(), objects: map[string][]byte{}, marks: map[string]string{}, uploads: map[string]*mockUpload{}, pageSize: 1000}
		listener, err := m.network.Listen("server")
		if err != nil {
			t.Fatal(err)
		}
		server := &http.Server{Handler: m, BaseContext: func(net.Listener) context.Context { return t.Context() }}
		go server.Serve(listener)
		t.Cleanup(func() {
			server.Close()
			time.Sleep(time.Minute) // the server lingers after a request that it has not read
		})
		test(t, m)
	})
}

// setenv sets variables, and removes those without a value.
func setenv(t *testing.T, settings ...string) {
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		t.Setenv(name, value)
		if value == "" {
			os.Unsetenv(name)
		}
	}
}

func writeFile(t *testing.T, text string) string {
	name := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

func (m *mock) store() backup.Store { return m.storeAt("s3://bkt/p", Config{}) }

func (m *mock) storeAt(location string, config Config) backup.Store {
	m.t.Helper()
	s, err := New(location, config)
	if err != nil {
		m.t.Fatal(err)
	}
	s.(*store).firstPart = mockPartBytes
	transport := s.(*store).transport.(*http.Transport)
	transport.Proxy, transport.DialContext, transport.DialTLSContext = nil, m.dial, m.dial
	m.t.Cleanup(transport.CloseIdleConnections)
	return s
}

func (m *mock) dial(ctx context.Context, _, _ string) (net.Conn, error) {
	conn, err := m.network.Host("node").Dial(ctx, "server")
	if err != nil {
		return nil, err
	}
	m.with(func() { m.dials, m.open = m.dials+1, m.open+1 })
	return countedConn{conn, sync.OnceFunc(func() { m.with(func() { m.open-- }) })}, nil
}

type countedConn struct {
	net.Conn
	closed func()
}

func (c countedConn) Close() error {
	c.closed()
	return c.Conn.Close()
}

func (m *mock) with(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	f()
}

// conns returns how many connections were made, and how many are open.
func (m *mock) conns() (dials, open int) {
	synctest.Wait()
	m.with(func() { dials, open = m.dials, m.open })
	return dials, open
}

func (m *mock) last() (r *http.Request) {
	m.with(func() { r = m.requests[len(m.requests)-1] })
	return r
}

// count returns the number of requests of a kind.
func (m *mock) count(kind string) (n int) {
	m.with(func() {
		for _, r := range m.requests {
			if kindOf(r) == kind {
				n++
			}
		}
	})
	return n
}

// fail lets handler answer the next requests of a kind.
func (m *mock) fail(kind string, times int, handler http.HandlerFunc) {
	m.with(func() {
		earlier := m.fault
		m.fault = func(w http.ResponseWriter, r *http.Request) bool {
			hit := kindOf(r) == kind
			m.with(func() {
				if hit {
					hit, times = times > 0, times-1
				}
			})
			if !hit {
				return earlier != nil && earlier(w, r)
			}
			handler(w, r)
			return true
		}
	})
}

// otherRange is the key of a value in the context of a request that replaces its Range.
type otherRange struct{}

const markHeader = "X-Amz-Meta-Upload"

const always = 1 << 30

func kindOf(r *http.Request) string {
	query := r.URL.Query()
	switch {
	case r.Header.Get("X-Amz-Content-Sha256") == "":
		return "credentials"
	case query.Has("list-type"):
		return "list"
	case query.Has("uploads"):
		return map[string]string{"GET": "uploads", "POST": "begin"}[r.Method]
	case query.Has("uploadId"):
		return map[string]string{"GET": "parts", "PUT": "part", "POST": "complete", "DELETE": "abort"}[r.Method]
	}
	return strings.ToLower(r.Method)
}

func (m *mock) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var fault func(http.ResponseWriter, *http.Request) bool
	m.with(func() { m.requests, fault = append(m.requests, r), m.fault })
	if fault == nil || !fault(w, r) {
		m.serve(w, r)
	}
}

func (m *mock) serve(w http.ResponseWriter, r *http.Request) {
	body := make([]byte, r.ContentLength)
	if _, err := io.ReadFull(r.Body, body); err != nil {
		return
	}
	if kindOf(r) == "credentials" {
		m.t.Errorf("unexpected request for %s%s", r.Host, r.URL)
	}
	if !isSigned(r, body) {
		refuse(403, "SignatureDoesNotMatch")(w, r)
		return
	}
	if strings.Contains(r.Header.Get("Authorization"), "accept-encoding") || r.URL.Query().Has("x-id") || r.Header.Get("Accept-Encoding") != "identity" {
		m.t.Errorf("not every server accepts %s %s with %v", r.Method, r.URL, r.Header)
	}
	if sum := md5.Sum(body); r.Method == http.MethodPut && r.Header.Get("Content-MD5") != base64.StdEncoding.EncodeToString(sum[:]) {
		m.t.Errorf("a bucket with Object Lock refuses %s without its MD5", r.URL)
	}
	key := r.URL.Path[1:]
	if !strings.HasPrefix(r.Host, "bkt.") {
		_, key, _ = strings.Cut(r.URL.Path, "/bkt/")
	}
	var answer http.HandlerFunc
	m.with(func() { answer = m.execute(r, key, body) })
	answer(w, r)
}

func (m *mock) execute(r *http.Request, key string, body []byte) http.HandlerFunc {
	query := r.URL.Query()
	id := query.Get("uploadId")
	upload := m.uploads[id]
	if id != "" && upload == nil {
		return refuse(404, "NoSuchUpload")
	}
	switch kindOf(r) {
	case "get", "head":
		mark := m.marks[key]
		object, ok := m.objects[key]
		if !ok {
			return refuse(404, "NoSuchKey")
		}
		return func(w http.ResponseWriter, r *http.Request) {
			w.Header().Set("ETag", fmt.Sprintf(`"%x"`, crc32.ChecksumIEEE(object)))
			w.Header().Set(markHeader, mark)
			if span, ok := r.Context().Value(otherRange{}).(string); ok {
				r.Header.Set("Range", span)
			}
			http.ServeContent(w, r, "", time.Now(), bytes.NewReader(object))
		}
	case "put":
		m.objects[key] = body
		return reply("")
	case "list": // it ignores the delimiter, as some servers do
		keys := slices.DeleteFunc(slices.Sorted(maps.Keys(m.objects)), func(key string) bool {
			return !strings.HasPrefix(key, query.Get("prefix")) || key <= query.Get("continuation-token")
		})
		var page strings.Builder
		if len(keys) > m.pageSize {
			keys = keys[:m.pageSize]
			fmt.Fprintf(&page, "<IsTruncated>true</IsTruncated><NextContinuationToken>%s</NextContinuationToken>", keys[len(keys)-1])
		}
		for _, key := range keys {
			page.WriteString("<Contents><Key>")
			xml.EscapeText(&page, []byte(key))
			fmt.Fprintf(&page, "</Key><Size>%d</Size></Contents>", len(m.objects[key]))
		}
		return reply("<ListBucketResult>%s</ListBucketResult>", &page)
	case "begin": // with the root element of rclone
		id = fmt.Sprint(len(m.requests))
		m.uploads[id] = &mockUpload{key: key, mark: r.Header.Get(markHeader), begun: time.Now(), parts: map[int][]byte{}}
		return reply("<InitiateMultipartUpload><UploadId>%s</UploadId></InitiateMultipartUpload>", id)
	case "part":
		number, _ := strconv.Atoi(query.Get("partNumber"))
		upload.parts[number], upload.active = body, time.Now()
		return reply("")
	case "complete":
		var named struct{ Part []struct{ PartNumber int } }
		xml.Unmarshal(body, &named)
		var parts [][]byte
		for _, part := range named.Part {
			parts = append(parts, upload.parts[part.PartNumber])
		}
		m.objects[key], m.marks[key] = slices.Concat(parts...), upload.mark
		delete(m.uploads, id)
		return reply("<CompleteMultipartUploadResult><Bucket>bkt</Bucket></CompleteMultipartUploadResult>")
	case "uploads":
		var page string
		for id, u := range m.uploads {
			page += fmt.Sprintf("<Upload><Key>%s</Key><UploadId>%s</UploadId><Initiated>%s</Initiated></Upload>", u.key, id, u.begun.Format(time.RFC3339))
		}
		return reply("<ListMultipartUploadsResult>%s</ListMultipartUploadsResult>", page)
	case "parts":
		if upload.active.IsZero() {
			return reply("<ListPartsResult/>")
		}
		return reply("<ListPartsResult><Part><LastModified>%s</LastModified></Part></ListPartsResult>", upload.active.Format(time.RFC3339))
	case "abort":
		delete(m.uploads, id)
	case "delete":
		if _, ok := m.objects[key]; !ok {
			return refuse(404, "NoSuchKey") // as Google's server does
		}
		delete(m.objects, key)
	}
	return func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusNoContent) }
}

var authorization = regexp.MustCompile(`Credential=([^/]+)/(\d+/([^/]+)/.*), SignedHeaders=(.*), Signature=(.*)`)

// signedBy returns the key and the region of a signature.
func signedBy(r *http.Request) (key, region string) {
	if match := authorization.FindStringSubmatch(r.Header.Get("Authorization")); match != nil {
		return match[1], match[3]
	}
	return "", ""
}

// isSigned checks a signature of version 4, without the SDK.
func isSigned(r *http.Request, body []byte) bool {
	match := authorization.FindStringSubmatch(r.Header.Get("Authorization"))
	if match == nil {
		return false
	}
	scope, signedHeaders := match[2], match[4]
	path, _, _ := strings.Cut(strings.TrimPrefix(r.RequestURI, "http://"+r.Host), "?")
	canonical := fmt.Sprintf("%s\n%s\n%s\n", r.Method, path, strings.ReplaceAll(r.URL.Query().Encode(), "+", "%20"))
	r.Header.Set("Host", r.Host)
	for name := range strings.SplitSeq(signedHeaders, ";") {
		canonical += name + ":" + r.Header.Get(name) + "\n"
	}
	payload := fmt.Sprintf("%x", sha256.Sum256(body))
	canonical += "\n" + signedHeaders + "\n" + payload
	text := fmt.Sprintf("AWS4-HMAC-SHA256\n%s\n%s\n%x", r.Header.Get("X-Amz-Date"), scope, sha256.Sum256([]byte(canonical)))
	key := []byte("AWS4secret of " + match[1])
	for _, part := range append(strings.Split(scope, "/"), text) {
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(part))
		key = mac.Sum(nil)
	}
	return fmt.Sprintf("%x", key) == match[5]
}

func reply(format string, args ...any) http.HandlerFunc {
	text := fmt.Sprintf(format, args...)
	return func(w http.ResponseWriter, _ *http.Request) { io.WriteString(w, text) }
}

func refuse(status int, code string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		io.Copy(io.Discard, r.Body)
		w.WriteHeader(status)
		fmt.Fprintf(w, "<Error><Code>%s</Code><Message>as the\nserver says</Message></Error>", code)
	}
}

// hang neither reads the request nor answers.
func hang(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }

func hangUp(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }

// cut answers with the first bytes of the right answer, and then continues with another handler.
func (m *mock) cut(bytes int, then http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		cut := &cutWriter{w, bytes}
		m.serve(cut, r)
		if cut.left == 0 {
			w.(http.Flusher).Flush()
			then(w, r)
		}
	}
}

type cutWriter struct {
	http.ResponseWriter
	left int
}

func (w *cutWriter) Write(p []byte) (int, error) {
	n, err := w.ResponseWriter.Write(p[:min(len(p), w.left)])
	w.left -= n
	if n < len(p) {
		err = io.ErrShortWrite
	}
	return n, err
}

// content returns bytes that do not repeat.
func content(size int) []byte {
	data := make([]byte, size)
	rand.NewChaCha8([32]byte{}).Read(data)
	return data
}

const mockPartBytes = 4 << 20

// twoParts is the smallest object that needs an upload in parts to the mock.
var twoParts = content(mockPartBytes + 1)

func put(ctx context.Context, s backup.Store, name string, data []byte) error {
	return s.Put(ctx, name, func(w io.Writer) error {
		for chunk := range slices.Chunk(data, 100_000) {
			if _, err := w.Write(chunk); err != nil {
				return err
			}
		}
		return nil
	})
}

// expect reads a file, and returns an error unless it holds want.
func expect(ctx context.Context, s backup.Store, name string, want []byte) error {
	file, err := s.Get(ctx, name)
	if err != nil {
		return err
	}
	defer file.Close()
	got, err := io.ReadAll(file)
	if err == nil && !bytes.Equal(got, want) {
		return fmt.Errorf("%s has %d other bytes than the %d expected", name, len(got), len(want))
	}
	return err
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantError(t *testing.T, err error, parts ...string) {
	t.Helper()
	for _, part := range parts {
		if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "operation error S3") {
			t.Fatalf("the error is %v; want one with %q", err, part)
		}
	}
}
