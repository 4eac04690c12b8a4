package resp_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/iotest"

	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/resp"
	"github.com/quorate/quorate/internal/test/testkit"
)

// mixed has calls of all forms, smaller and larger than a chunk, and empty ones.
func mixed() string {
	large := strings.Repeat("v", 40<<10)
	var keys [][]byte
	for i := range 3000 {
		keys = append(keys, fmt.Append(nil, i))
	}
	packet := []byte("PING\r\n\r\n*0\r\n  set 'a b' \"\\x00\\r\\n\"\n*-1\r\n")
	packet = resp.AppendCall(packet, "SET", []byte("a"), nil)
	packet = resp.AppendCall(packet, "SET", []byte("b"), []byte(large))
	packet = resp.AppendCall(packet, "MGET", keys...)
	packet = fmt.Appendf(packet, "ECHO %s\r\n", large)
	packet = resp.AppendCall(packet, "")
	return string(packet)
}

func TestReader_Fragmented(t *testing.T) {
	testkit.Sequential(t)
	packet := mixed()
	want := describe(readCalls(resp.NewReader(strings.NewReader(packet), after())))
	for _, line := range []string{`"PING"`, `"set" "a b" "\x00\r\n"`, `"SET" "a" ""`, `"MGET" "0" "1"`, `"2999"`} {
		if !strings.Contains(want, line) {
			t.Fatalf("read whole, it holds no %s", line)
		}
	}
	if n := strings.Count(want, "\n"); n != 7 || !strings.HasSuffix(want, "\nEOF") {
		t.Fatalf("read whole, it is %d calls", n)
	}
	check := func(how string, source io.Reader) {
		t.Helper()
		if got := describe(readCalls(resp.NewReader(source, after()))); got != want {
			t.Fatalf("%s: other calls than read whole", how)
		}
	}
	check("dribbled", dribble(packet))
	check("in halves", iotest.HalfReader(strings.NewReader(packet)))
	check("with its end", iotest.DataErrReader(strings.NewReader(packet)))
	for i := 0; i < len(packet); i += 1 + i/testkit.Size(4, 60) { // each place at first, then fewer
		check(fmt.Sprint("cut at ", i), cut(packet, i))
	}
}

// TestReader_Fragmented_AnywhereTwice tries all ways to cut a packet into three fragments.
func TestReader_Fragmented_AnywhereTwice(t *testing.T) {
	packet := "*2\r\n$4\r\nECHO\r\n$12\r\nabcdefghijkl\r\nPING \"a b\"\r\n*0\r\n\n*1\r\n$4\r\nPING\r\nx y\n"
	want := describe(readCalls(resp.NewReader(strings.NewReader(packet), after())))
	for i := range packet {
		for j := i; j < len(packet); j++ {
			if got := describe(readCalls(resp.NewReader(cut(packet, i, j), after()))); got != want {
				t.Fatalf("cut at %d and %d: %s\nwant %s", i, j, got, want)
			}
		}
	}
}

func TestReader_Read_Pipeline(t *testing.T) {
	packet := strings.Repeat("*1\r\n$4\r\nPING\r\n", 3) + "*1\r\n$4\r\nPI"
	r := resp.NewReader(cut(packet+"NG\r\n", len(packet)), after())
	for _, want := range []int{3, 1} {
		if calls, err := r.Read(); err != nil || len(calls) != want {
			t.Fatalf("%d calls, %v, want %d", len(calls), err, want)
		}
	}
}

func TestReader_Read_BoundsPipeline(t *testing.T) {
	limits := after()
	limits.Calls = 2
	r := resp.NewReader(strings.NewReader(strings.Repeat("PING\r\n", 5)), limits)
	for _, want := range []int{2, 2, 1} {
		if calls, err := r.Read(); err != nil || len(calls) != want {
			t.Fatalf("%d calls, %v, want %d", len(calls), err, want)
		}
	}
	if _, err := r.Read(); err != io.EOF {
		t.Fatalf("%v, want the end", err)
	}
}

// TestReader_SetLimits sends a password and, in the same packet, a call that is allowed only after
// it.
func TestReader_SetLimits(t *testing.T) {
	packet := resp.AppendCall(nil, "AUTH", []byte("secret"))
	packet = resp.AppendCall(packet, "SET", []byte("a"), make([]byte, 20<<10))
	r := resp.NewReader(bytes.NewReader(packet), resp.LimitsBefore())
	if calls, err := r.Read(); err != nil || len(calls) != 1 {
		t.Fatalf("%d calls, %v, want AUTH alone", len(calls), err)
	}
	r.SetLimits(after())
	if calls, err := r.Read(); err != nil || len(calls) != 1 || len(calls[0][2]) != 20<<10 {
		t.Fatalf("%d calls, %v, want SET", len(calls), err)
	}
}

// TestReader_Read_CallsStayValid keeps calls, writes to them, and reads on.
func TestReader_Read_CallsStayValid(t *testing.T) {
	packet := strings.Repeat("*2\r\n$4\r\nECHO\r\n$3\r\nabc\r\n", 2) + strings.Repeat("ECHO xyz\r\n", 2)
	r := resp.NewReader(cut(packet, 2*len("*2\r\n$4\r\nECHO\r\n$3\r\nabc\r\n")), after())
	first, err := r.Read()
	if err != nil {
		t.Fatal(err)
	}
	// Appending to an argument must not overwrite the next one.
	first[0][0] = append(first[0][0], "grown"...)
	if _, err := readCalls(r); err != io.EOF {
		t.Fatal(err)
	}
	if got := describe(first, nil); !strings.HasPrefix(got, "\"ECHOgrown\" \"abc\" \n\"ECHO\" \"abc\" \n") {
		t.Fatalf("the calls became %s", got)
	}
}

func TestReader_LengthsAboveLimits(t *testing.T) {
	testkit.Long(t)
	bulk := func(n int) string { return fmt.Sprintf("$%d\r\n%s\r\n", n, strings.Repeat("a", n)) }
	for _, tt := range []struct {
		name, packet, want string
		limits             resp.Limits
	}{
		{"most arguments", "*1024\r\n" + strings.Repeat(bulk(1), 1024), "EOF", after()},
		{"an argument too many", "*1025\r\n$4\r\nECHO\r\n" + strings.Repeat(bulk(1), 1024), "the command has 1024 arguments, and the limit is 1023", after()},
		{"many for a name that may", "*65536\r\n$4\r\nmget\r\n" + strings.Repeat(bulk(1), 65535), "EOF", after()},
		{"too many for it", "*65537\r\n$4\r\nmget\r\n" + strings.Repeat(bulk(1), 65536), "the command has 65536 arguments, and the limit is 65535", after()},
		{"many, and no name", "*2147483647\r\n", "unexpected EOF", after()},
		{"more than Redis takes", "*2147483648\r\n", "Protocol error: invalid multibulk length", after()},
		{"many for a long name", "*65536\r\n" + bulk(100_000) + strings.Repeat(bulk(1), 65535), "the command has 65535 arguments, and the limit is 1023", after()},
		{"many without a function", "*1025\r\n" + strings.Repeat(bulk(1), 1025), "the command has 1024 arguments, and the limit is 1023", resp.LimitsAfter(nil)},
		{"most bytes", "*1\r\n" + bulk(1<<20), "EOF", after()},
		{"a byte too many", "*1\r\n$1048577\r\n", "Protocol error: invalid bulk length", after()},
		{"a call too many bytes", "*9\r\n" + strings.Repeat(bulk(1<<20), 9), "the command is over the limit of 8388608 bytes", after()},
		{"eleven before authentication", "*11\r\n", "Protocol error: unauthenticated multibulk length", resp.LimitsBefore()},
		{"a large one before authentication", "*1\r\n$16385\r\n", "Protocol error: unauthenticated bulk length", resp.LimitsBefore()},
		{"the largest before authentication", "*10\r\n" + strings.Repeat(bulk(16384), 10), "EOF", resp.LimitsBefore()},
		{"eleven on a line", strings.Repeat("a ", 11) + "\n", "Protocol error: unauthenticated multibulk length", resp.LimitsBefore()},
		{"a large one on a line", strings.Repeat("a", 16385) + "\n", "Protocol error: unauthenticated bulk length", resp.LimitsBefore()},
		{"too many on a line", strings.Repeat("a ", 1025) + "\n", "the command has 1024 arguments, and the limit is 1023", after()},
		{"many on a line", "mget" + strings.Repeat(" a", 2000) + "\n", "EOF", after()},
		{"a byte 0 in a count", "*1\x00\r\n", "Protocol error: invalid multibulk length", after()},
		{"a long line", strings.Repeat("a", 64<<10) + "\r", "Protocol error: too big inline request", after()},
		{"the longest line", strings.Repeat("a", 64<<10) + "\n", "EOF", after()},
		{"a long count", "*" + strings.Repeat("1", 64<<10) + "\r\n", "Protocol error: too big mbulk count string", after()},
	} {
		for how, source := range map[string]io.Reader{"whole": strings.NewReader(tt.packet), "dribbled": dribble(tt.packet)} {
			if _, err := readCalls(resp.NewReader(source, tt.limits)); err.Error() != tt.want {
				t.Errorf("%s, %s: %v, want %s", tt.name, how, err, tt.want)
			}
		}
	}
}

// A call over a limit is skipped: the calls around it are not affected, and it needs no memory.
func TestReader_SkipsLargeCalls(t *testing.T) {
	testkit.Long(t)
	bulk := func(n int) string { return fmt.Sprintf("$%d\r\n%s\r\n", n, strings.Repeat("a", n)) }
	const ping, rpush = "*1\r\n$4\r\nPING\r\n", "$5\r\nRPUSH\r\n"
	for _, tt := range []struct{ name, packet, refused string }{
		{"a large argument", "*3\r\n" + rpush + bulk(1) + bulk(3<<20), "RPUSH: an argument has 3145728 bytes, and the limit is 1048576"},
		{"a large argument before others", "*4\r\n" + rpush + bulk(2<<20) + bulk(1) + bulk(2<<20), "RPUSH: an argument has 2097152 bytes, and the limit is 1048576"},
		{"many arguments", "*5001\r\n" + rpush + strings.Repeat(bulk(3), 5000), "RPUSH: the command has 5000 arguments, and the limit is 1023"},
		{"very many arguments", "*100001\r\n" + rpush + strings.Repeat(bulk(3), 100_000), "RPUSH: the command has 100000 arguments, and the limit is 65535"},
		{"many bytes", "*13\r\n" + rpush + strings.Repeat(bulk(1<<20), 12), "RPUSH: the command is over the limit of 8388608 bytes"},
		{"many words on a line", "RPUSH" + strings.Repeat(" a", 1024) + "\n", "RPUSH: the command has 1024 arguments, and the limit is 1023"},
	} {
		packet := ping + tt.packet + ping + ping + tt.packet + tt.packet + "PING\n"
		for how, source := range map[string]io.Reader{"whole": strings.NewReader(packet), "cut": cut(packet, 20, 21, 40, len(packet)/2)} {
			r := resp.NewReader(source, after())
			var got []string
			for held := 0; ; held = resp.Held(r) {
				if held > 256<<10 {
					t.Fatalf("%s, %s: the reader holds %d bytes", tt.name, how, held)
				}
				calls, err := r.Read()
				for _, call := range calls {
					got = append(got, string(call[0]))
				}
				if large, ok := errors.AsType[*resp.TooLargeError](err); ok {
					got = append(got, string(large.Name)+": "+large.Text)
				} else if err != nil {
					got = append(got, err.Error())
					break
				}
			}
			want := []string{"PING", tt.refused, "PING", "PING", tt.refused, tt.refused, "PING", "EOF"}
			if !slices.Equal(got, want) {
				t.Errorf("%s, %s: %q, want %q", tt.name, how, got, want)
			}
		}
	}
}

// A call for which there is no memory is skipped. Those before and after it are read, and in the end no
// memory is missing.
func TestReader_Memory(t *testing.T) {
	pool, limits := share.NewPool(400<<10), after()
	limits.Memory = pool.Account("client")
	call := func(size int) string {
		return string(resp.AppendCall(nil, "SET", []byte("key"), []byte(strings.Repeat("x", size))))
	}
	r := resp.NewReader(strings.NewReader(call(1000)+call(500<<10)+call(100<<10)+call(100<<10)+call(500<<10)), limits)
	for i, want := range []int{1000, 0, 100 << 10, 100 << 10, 0} {
		calls, err := r.Read()
		if refused, ok := errors.AsType[*resp.TooLargeError](err); want == 0 && ok && string(refused.Name) == "SET" && refused.Text == "" {
			continue
		}
		if err != nil || len(calls) != 1 || len(calls[0][2]) != want {
			t.Fatalf("call %d: %.100s, want a value of %d bytes", i, describe(calls, err), want)
		}
	}
	if _, err := r.Read(); err != io.EOF || !pool.Take("another", 290<<10) {
		t.Errorf("in the end memory is missing, or there is an error: %v", err)
	}
}

func TestReader_HTTP(t *testing.T) {
	for _, line := range []string{
		"POST / HTTP/1.1", "POST", "post /x", "GET / HTTP/1.1", "GET /", "get /a", "GET  \t/a", "OPTIONS * HTTP/1.1", "OPTIONS", "HEAD /",
		"HEAD", "PUT /a HTTP/1.1", "PUT /a", "CONNECT a:1", "Host: a", "HOST:a", "host:", "  Host: a", "DELETE /a HTTP/1.1",
		"PATCH a HTTP/2", "BREW \"/ HTTP/1.1", "\x16\x03 HTTP/", "GET /" + strings.Repeat("a", 70<<10), "POST " + strings.Repeat("a", 70<<10),
	} {
		for _, before := range []string{"", "\r\n", "*1\r\n$4\r\nPING\r\n"} {
			packet := before + line + "\r\nX: y\r\n"
			for how, source := range map[string]io.Reader{"whole": strings.NewReader(packet), "dribbled": dribble(packet)} {
				r := resp.NewReader(source, after())
				if calls, err := readCalls(r); !errors.Is(err, resp.ErrForeign) {
					t.Errorf("%.40q after %q, %s: %s", line, before, how, describe(calls, err))
				}
				if _, err := r.Read(); !errors.Is(err, resp.ErrForeign) {
					t.Errorf("%.40q after %q, %s: it goes on with %v", line, before, how, err)
				}
			}
		}
	}
}

func TestReader_NotHTTP(t *testing.T) {
	for _, packet := range []string{
		"GET a\r\n", "GET\r\n", "GET a /\r\n", "PUT a /\r\n", "GETEX /a\r\n", "POSTS\r\n", "HOST\r\n", "ECHO Host:\r\n", "ECHO POST\r\n", "HTTP/1.1\r\n", "ECHO HTTP\r\n",
		"*2\r\n$3\r\nGET\r\n$2\r\n/a\r\n", "*1\r\n$4\r\nPOST\r\n", "*2\r\n$4\r\nECHO\r\n$9\r\na HTTP/1.\r\n", "\"\"\r\n", "OPTIONSX\r\n",
	} {
		if calls, err := readCalls(resp.NewReader(strings.NewReader(packet), after())); err != io.EOF || len(calls) != 1 {
			t.Errorf("%q: %s", packet, describe(calls, err))
		}
	}
}

func TestReader_TruncatedCall(t *testing.T) {
	whole := "*2\r\n$4\r\nECHO\r\n$1\r\na\r\n"
	for i := 1; i < len(whole); i++ {
		if _, err := readCalls(resp.NewReader(strings.NewReader(whole[:i]), after())); err != io.ErrUnexpectedEOF {
			t.Errorf("cut off after %q: %v", whole[:i], err)
		}
	}
	if _, err := readCalls(resp.NewReader(strings.NewReader(whole), after())); err != io.EOF {
		t.Errorf("at the end: %v", err)
	}
}

// A read deadline passes in the middle of a call.
func TestReader_ContinuesAfterSourceError(t *testing.T) {
	source := io.MultiReader(strings.NewReader("*1\r\n$4\r\nPI"), iotest.ErrReader(os.ErrDeadlineExceeded))
	late := strings.NewReader("NG\r\n")
	r := resp.NewReader(readerFunc(func(p []byte) (int, error) {
		if n, err := source.Read(p); err == nil {
			return n, nil
		}
		if late.Len() == 4 {
			n, _ := late.Read(p[:1])
			return n, os.ErrDeadlineExceeded // with a byte, which must not be lost
		}
		return late.Read(p)
	}), after())
	if _, err := r.Read(); !errors.Is(err, os.ErrDeadlineExceeded) {
		t.Fatalf("%v, want the deadline", err)
	}
	if calls, err := r.Read(); err != nil || string(calls[0][0]) != "PING" {
		t.Fatalf("%s, want PING", describe(calls, err))
	}
}

type readerFunc func(p []byte) (int, error)

func (f readerFunc) Read(p []byte) (int, error) { return f(p) }

func TestReader_SourceWithoutProgress(t *testing.T) {
	r := resp.NewReader(readerFunc(func([]byte) (int, error) { return 0, nil }), after())
	if _, err := r.Read(); err != io.ErrNoProgress {
		t.Fatalf("%v, want no progress", err)
	}
}

// claims are packets that declare much and contain little, or that are truncated or refused after
// many bytes.
func claims() map[string]string {
	empty := "$0\r\n\r\n"
	return map[string]string{
		"nothing":                 "",
		"a large argument":        "*2\r\n$1048576\r\nabc",
		"half of it":              "*2\r\n$1048576\r\n" + strings.Repeat("a", 512<<10),
		"many arguments":          "*65536\r\n" + empty,
		"many empty ones":         "*65536\r\n$4\r\nMGET\r\n" + strings.Repeat(empty, 65534),
		"512 MiB":                 "*1\r\n$536870912\r\n0123456789",
		"all there is":            "*1\r\n$9223372036854775807\r\nx",
		"large arguments":         "*1024\r\n" + strings.Repeat("$1048576\r\n"+strings.Repeat("a", 1<<20)+"\r\n", 7),
		"a line without an end":   strings.Repeat("a", 64<<10),
		"a longer one":            strings.Repeat("a", 100<<10),
		"a line of quotes":        strings.Repeat("'' ", 21<<10) + "'\n",
		"a line of words":         strings.Repeat("a ", 32<<10) + "\n",
		"HTTP of some length":     "GET /" + strings.Repeat("a", 100<<10),
		"a count without an end":  "*" + strings.Repeat("1", 64<<10),
		"a length without an end": "*1\r\n$" + strings.Repeat("1", 64<<10),
		"empty calls":             strings.Repeat("*0\r\n", 256<<10),
		"empty lines":             strings.Repeat("\r\n", 512<<10),
	}
}

// TestReader_AllocatesByArrivedBytes bounds the memory for packets without a complete call, sent at
// once or slowly, by twice the bytes that arrived and 64 KiB.
func TestReader_AllocatesByArrivedBytes(t *testing.T) {
	testkit.Long(t)
	for name, packet := range claims() {
		most := uint64(2*len(packet) + 64<<10)
		if n := allocates(func() {
			if calls, err := readCalls(resp.NewReader(strings.NewReader(packet), after())); len(calls) > 0 {
				t.Fatalf("%s: %d calls, %v", name, len(calls), err)
			}
		}); n > most {
			t.Errorf("%s: %d bytes allocated %d, want at most %d", name, len(packet), n, most)
		}
		r := resp.NewReader(dribble(packet), after())
		readCalls(r)
		if n := uint64(resp.Held(r)); n > most {
			t.Errorf("%s: %d bytes make it hold %d, want at most %d", name, len(packet), n, most)
		}
	}
}

// TestReader_AllocsOfCalls bounds the allocations besides the result.
func TestReader_AllocsOfCalls(t *testing.T) {
	for name, packet := range map[string]string{
		"mixed":  mixed(),
		"inline": strings.Repeat("A\n", 8<<10),
		"large":  string(sets(1, 1<<20)),
		"many":   "*65536\r\n$4\r\nMGET\r\n" + strings.Repeat("$0\r\n\r\n", 65535),
	} {
		held := 0
		n := allocates(func() {
			calls, err := readCalls(resp.NewReader(strings.NewReader(packet), after()))
			if err != io.EOF {
				t.Fatal(name, err)
			}
			held = cap(calls) * 24 * 6 // appending them here copies them a few times
			for _, call := range calls {
				held += 24
				for _, argument := range call {
					held += 24 + len(argument)
				}
			}
		})
		// Go rounds up allocations by a quarter at most.
		if most := uint64(2*len(packet) + 64<<10 + held + held/4); n > most {
			t.Errorf("%s: %d bytes allocated %d, want at most %d", name, len(packet), n, most)
		}
	}
}

// TestReader_ScansEachByteOnce counts the bytes scanned by the first pass when they arrive one at a
// time. To scan from the start each time would be billions.
func TestReader_ScansEachByteOnce(t *testing.T) {
	testkit.Long(t)
	packets := claims()
	packets["mixed"] = mixed()
	packets["the longest line"] = strings.Repeat("a", 64<<10) + "\n"
	for name, packet := range packets {
		r := resp.NewReader(dribble(packet), after())
		readCalls(r)
		if n := resp.Looked(r); n > len(packet) {
			t.Errorf("%s: looked at %d bytes of %d", name, n, len(packet))
		}
	}
}

// TestReader_MemoryOfManyPipelines reads many pipelines on one connection.
func TestReader_MemoryOfManyPipelines(t *testing.T) {
	packet := strings.Repeat(mixed(), 20)
	r := resp.NewReader(strings.NewReader(packet), after())
	for {
		if _, err := r.Read(); err != nil {
			break
		}
		// The longest call has 40 KiB, and there may be two more chunks.
		if n := resp.Held(r); n > 128<<10 {
			t.Fatalf("it holds %d bytes between two pipelines", n)
		}
	}
}

func TestParseNumber_LikeRedis(t *testing.T) {
	good := map[string]int64{"0": 0, "7": 7, "-7": -7, "10": 10, "9223372036854775807": 1<<63 - 1, "-9223372036854775808": -1 << 63}
	for text, want := range good {
		if n, ok := resp.ParseNumber([]byte(text)); !ok || n != want {
			t.Errorf("%s is %d, %v", text, n, ok)
		}
	}
	for _, text := range []string{"", "-", "+1", "00", "01", "-0", "-01", "1a", " 1", "9223372036854775808", "-9223372036854775809",
		"18446744073709551616", "99999999999999999999", "-99999999999999999999", "100000000000000000000"} {
		if n, ok := resp.ParseNumber([]byte(text)); ok {
			t.Errorf("%q is %d, want none", text, n)
		}
	}
}

// FuzzReader reads arbitrary bytes at once and in fragments. The results must be equal, the memory
// bounded, and the calls must be the same when they are sent again.
func FuzzReader(f *testing.F) {
	for _, line := range mustReadLines(f, hostileFile) {
		if _, quoted, ok := strings.Cut(line, " "); ok && !strings.HasPrefix(line, "\t") {
			if packet := testkit.Unquote(f, quoted); len(packet) < 1000 {
				f.Add([]byte(packet), uint16(len(packet)/2), false)
			}
		}
	}
	f.Add([]byte("GET / HTTP/1.1\r\nHost: a\r\n"), uint16(3), true)
	f.Fuzz(func(t *testing.T, data []byte, place uint16, before bool) {
		limits := after()
		if before {
			limits = resp.LimitsBefore()
		}
		r := resp.NewReader(bytes.NewReader(data), limits)
		calls, err := readCalls(r)
		if n := resp.Held(r); n > 2*len(data)+64<<10 {
			t.Fatalf("%d bytes make it hold %d", len(data), n)
		}
		sources := []io.Reader{cut(string(data), min(int(place), len(data)))}
		if len(data) < 50 {
			sources = append(sources, dribble(string(data)))
		}
		for i, source := range sources {
			if got, err2 := readCalls(resp.NewReader(source, limits)); err2.Error() != err.Error() || !same(got, calls) {
				t.Fatalf("source %d, cut at %d: %s\nwant %s", i, place, describe(got, err2), describe(calls, err))
			}
		}
		var again []byte
		for _, call := range calls {
			again = resp.AppendCall(again, string(call[0]), call[1:]...)
		}
		back, err := readCalls(resp.NewReader(bytes.NewReader(again), limits))
		if err != io.EOF || !same(back, calls) {
			t.Fatalf("sent again: %s\nwant %s", describe(back, err), describe(calls, nil))
		}
	})
}

// same reports whether calls hold the same bytes.
func same(a, b []resp.Call) bool {
	return slices.EqualFunc(a, b, func(a, b resp.Call) bool { return slices.EqualFunc(a, b, bytes.Equal) })
}
