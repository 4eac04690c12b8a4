package node_test

import (
	"bytes"
	"fmt"
	"io"
	"math"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/sys/platform"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/values"
)

type parcelKey struct {
	Country string
	Number  int32
}

// parcel has fields of all kinds.
type parcel struct {
	Owner   string `default:"nobody"` // in arguments, and not in rows
	Weight  float64
	Sealed  bool
	Photo   []byte
	Hash    [4]byte
	Tags    []string
	Prices  map[string]uint64
	Sent    time.Time
	Transit time.Duration
	Back    *parcelKey
	Note    values.Value
}

var (
	parcels = quorate.NewTable[parcelKey, parcel]("parcels")
	byOwner = quorate.NewTable[string, struct{}]("by owner")
	weights = quorate.NewCounters[time.Time]("weights")
	post    = quorate.Define("post", parcels, byOwner, weights)
)

func fillPost(tx *quorate.Tx) error {
	full := parcel{
		Owner: "ann", Weight: 1.25, Sealed: true, Photo: []byte{0xff, 0}, Hash: [4]byte{1}, Tags: []string{"a", "\xff"},
		Prices: map[string]uint64{"EUR": math.MaxUint64}, Sent: tx.Now().Add(-time.Hour), Transit: time.Second, Back: &parcelKey{"FR", 1}, Note: values.Int(7),
	}
	parcels.Put(tx, parcelKey{"DE", -5}, full)
	parcels.Put(tx, parcelKey{"DE", 5}, parcel{})
	full.Note = values.List(values.Int(1), values.Float(2)) // JSON cannot tell their kinds
	parcels.Put(tx, parcelKey{"FR", 1}, full)
	parcels.Put(tx, parcelKey{"FR", 2}, parcel{Weight: math.Inf(1)})
	byOwner.Put(tx, "ann", struct{}{})
	byOwner.PutWithExpiry(tx, "\xffbob", struct{}{}, tx.Now().Add(time.Hour))
	byOwner.PutWithExpiry(tx, "cid", struct{}{}, tx.Now().Add(time.Minute))
	weights.Add(tx, tx.Now().Truncate(time.Hour), 17)
	return nil
}

// backupfile.ExportRows returns the rows in a backup.
func exportRows(t *testing.T, service *quorate.Service, backup []byte) string {
	t.Helper()
	var rows bytes.Buffer
	if err := node.ExportRows(service, onDisk(vfs.NewMem()), bytes.NewReader(backup), &rows); err != nil {
		t.Fatal(err)
	}
	return rows.String()
}

func onDisk(disk vfs.FS) node.Config {
	return platform.With(node.Config{Dir: "data"}, platform.Platform{FS: disk})
}

// Rows of a service of one's own become JSON and rows again, exactly.
func TestExportRows_Restore(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.service = post
		c.start(0)
		c.ready()
		if err := c.nodes[0].Update(t.Context(), fillPost); err != nil {
			t.Fatal(err)
		}
		rows := exportRows(t, post, c.mustBackup(0))
		for _, want := range []string{
			`{"table":"by owner","key":"ann","row":null}`,
			`{"table":"by owner","key":{"base64":"/2JvYg=="},"row":null,"expires":"2000-01-01T01:`,
			`"key":{"country":"DE","number":-5},"row":{"owner":"ann","weight":1.25,"sealed":true,"photo":{"base64":"/wA="},`,
			`"key":{"country":"DE","number":5},"row":{"owner":"",`,
			`"key":{"country":"FR","number":1},"row":{"owner":`, `},"stored_row":"`,
		} {
			if !strings.Contains(rows, want) {
				t.Errorf("there is no %s", want)
			}
		}
		if n := strings.Count(rows, "\n"); n != 1+8 {
			t.Errorf("there are %d lines, not 9", n)
		}
		c.stop(0)

		time.Sleep(2 * time.Minute) // cid expires
		c.disks[0] = vfs.NewMem()
		info, err := node.Restore(post, c.config(0), strings.NewReader(rows))
		if err != nil || info.Keys != 7 || info.Expired != 1 {
			t.Fatalf("restored %+v, %v", info, err)
		}
		c.start(0)
		c.ready()
		var kept []string
		for line := range strings.Lines(rows) {
			if !strings.Contains(line, `"cid"`) {
				kept = append(kept, line)
			}
		}
		first, got, _ := strings.Cut(exportRows(t, post, c.mustBackup(0)), "\n")
		if got != strings.Join(kept[1:], "") {
			t.Errorf("after the restore there are the rows\n%s", got)
		}
		if len(first) < len(kept[0]) {
			t.Errorf("the revisions go on with %s after %s", first, kept[0])
		}
		time.Sleep(time.Hour)
		if err := c.nodes[0].View(t.Context(), func(view *quorate.View) error {
			for owner := range byOwner.Keys(view) {
				if owner != "ann" {
					t.Errorf("%q has not expired", owner)
				}
			}
			return nil
		}); err != nil {
			t.Error(err)
		}
	})
}

// A program that edits exported rows may write every date with a space instead of the T.
func TestRestore_Rows_DatesWithASpace(t *testing.T) {
	const rows = `{"revision":4,"lineage":[{"cluster":"875a7b9134ec69e85d064c3e5e047820","term":3,"index":7,` +
		`"when":"1999-01-04 01:08:20.09Z","forked":"1999-01-04 02:08:21+01:00"}]}
{"table":"parcels","key":{"country":"DE","number":5},"row":{"sent":"1999-01-01 12:30:00.5+02:00"}}
{"table":"weights","key":"1999-01-01 10:00:00Z","row":17,"expires":"2100-01-01 00:00:00Z"}`
	inBubble(t, func(t *testing.T) {
		c := newCluster(t, 1)
		defer c.close()
		c.service = post
		if _, err := node.Restore(post, c.config(0), strings.NewReader(rows)); err != nil {
			t.Fatal(err)
		}
		c.start(0)
		c.ready()
		got := exportRows(t, post, c.mustBackup(0))
		for _, want := range []string{
			`"when":"1999-01-04T01:08:20.09Z"`, `"sent":"1999-01-01T10:30:00.5Z"`, `"key":"1999-01-01T10:00:00Z"`, `"expires":"2100-01-01T00:00:00Z"`,
		} {
			if !strings.Contains(got, want) {
				t.Errorf("there is no %s in\n%s", want, got)
			}
		}
	})
}

func TestRestore_Rows_Refused(t *testing.T) {
	testkit.Long(t)
	good := `{"table":"by owner","key":"ann","row":null}` + "\n"
	disk := vfs.NewMem()
	for _, tt := range []struct{ line, want string }{ // each after a good line
		{`{"table":"by owner","key":"ann","row":null}`, "line 2: table by owner has a row with this key already"},
		{`{"table":"letters","key":"ann","row":null}`, `there is no table "letters" in the service post`},
		{`{"table":"by\u0000owner","stored_key":"YQ==","stored_row":"YQ=="}`, "there is no table"},
		{`{"table":"by owner","row":null}`, "a line needs table, key and row"},
		{`{"table":"by owner","key":1,"row":null}`, "key"},
		{`{"table":"by owner","key":"bob","row":null,"ttl":5}`, "ttl"},
		{`{"table":"parcels","key":{"country":"DE","number":5},"row":{"owner":"ann","colour":"red"}}`, "row"},
		{`{"table":"parcels","key":{"country":"DE","number":5},"stored_row":"AQ8="}`, "the row is not a node_test.parcel"},
		{`{"table":"parcels","key":{"country":"DE","number":5},"row":{"owner":"bob"},"stored_row":"AQNhbm4="}`, `line 2: table parcels: "row" and "stored_row" disagree`},
		{`{"table":"weights","stored_key":"","row":1}`, "the key is not a time.Time"},
		{`{"table":"by owner"`, "line 2"},
		{`{"table":"by owner","key":null,"row":null}`, `field "key" is null`},
		{`{"table":"by owner","key":"bob","row":null,"expires":1830000000}`, `field "expires" is the number 1830000000, not a time`},
		{`{"table":"by owner","key":"bob","row":null,"expires":"1970-01-22T04:20:00Z"}`, "looks like seconds"},
		{`{"table":"by owner","key":"bob","row":null,"expires":"2030-01-01T00:00:00"}`, "has no time zone"},
		{`{"key":"bob","value":1}`, "the output of export is for import"},
		{`{"key":"bob","row":null}`, "a line needs table, key and row"},
		{`{"revision":5}`, "must come before all rows"},
	} {
		_, err := node.Restore(post, onDisk(disk), strings.NewReader(good+tt.line))
		if err == nil || !strings.Contains(err.Error(), tt.want) || !strings.Contains(err.Error(), "line 2: ") {
			t.Errorf("%s: %v", tt.line, err)
		}
	}
	if info, err := node.Restore(post, onDisk(disk), strings.NewReader(good)); err != nil || info.Keys != 1 {
		t.Errorf("after failures: %+v, %v", info, err)
	}
}

func TestRestore_Rows_Forms(t *testing.T) {
	testkit.Long(t)
	const row = `{"table":"by owner","key":"zoë","row":null}`
	texts := testkit.Encodings("{\"revision\":5}\r\n" + row + "\r\n")
	texts["blank lines"] = []byte("\n \n" + `{ "lineage": [], "revision": 5.0 }` + "\n\n" + row)
	texts["array"] = []byte("[\n {\n  \"revision\": 5\n },\n " + strings.ReplaceAll(row, ",", ",\n  ") + "\n]")
	for name, text := range texts {
		var rows strings.Builder
		err := node.ExportRows(post, onDisk(vfs.NewMem()), bytes.NewReader(text), &rows)
		// The import continues after revision 5, with one entry that raises the level and one that stores the row.
		if header, rest, _ := strings.Cut(rows.String(), "\n"); err != nil || header != `{"revision":7}` || rest != row+"\n" {
			t.Errorf("%s: %v\n%s", name, err, &rows)
		}
	}
	if _, err := node.Restore(post, onDisk(vfs.NewMem()), strings.NewReader("["+row+","+row+"]")); err == nil || !strings.Contains(err.Error(), "line 1, object 2: ") {
		t.Errorf("in an array: %v", err)
	}
	if _, err := node.Restore(post, onDisk(vfs.NewMem()), strings.NewReader("# rows\n"+row)); err == nil || !strings.Contains(err.Error(), "other text before its rows") {
		t.Errorf("after a comment: %v", err)
	}
}

// Rows may come through a pipe from a slow program.
func TestRestore_Rows_Slowly(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		r, w := io.Pipe()
		go func() {
			defer w.Close()
			for i := range 200 {
				fmt.Fprintf(w, `{"table":"by owner","key":"%d","row":null}`+"\n", i)
				time.Sleep(time.Second)
			}
		}()
		if info, err := node.Restore(post, onDisk(vfs.NewMem()), r); err != nil || info.Keys != 200 {
			t.Errorf("%+v, %v", info, err)
		}
		_, _ = io.Copy(io.Discard, r)
	})
}

func TestExportRows_Users(t *testing.T) {
	testkit.Long(t)
	inBubble(t, func(t *testing.T) {
		from, to := newCluster(t, 1), newCluster(t, 1)
		defer from.close()
		defer to.close()
		from.start(0)
		from.ready()
		command := func(c *cluster, args ...string) string {
			result, err := auth.New(c.nodes[0], auth.Config{}).Command(t.Context(), args...)
			if err != nil {
				t.Fatal(err)
			}
			return result.String()
		}
		command(from, "SETUSER", "ann", "on", ">"+strings.Repeat("a", 64), "~user:*", "&news", "+@read", "rate=5/s")
		command(from, "SETUSER", "default", "off")
		info, err := node.Restore(kv.Service, to.config(0), strings.NewReader(exportRows(t, kv.Service, from.mustBackup(0))))
		if err != nil || info.Users != 2 {
			t.Fatalf("%+v, %v", info, err)
		}
		to.start(0)
		to.ready()
		if got, want := command(to, "LIST"), command(from, "LIST"); got != want || !strings.Contains(got, "user default off") {
			t.Errorf("the users are\n%s, want\n%s", got, want)
		}
	})
	for users, want := range map[string]string{
		`{"root":"on nopass"}`: "root is the holder", `{"a b":"on"}`: "a user name", `{"ann":"on >secret"}`: "password hashes", `{"ann":"sudo"}`: "unknown rule",
	} {
		_, err := node.Restore(post, onDisk(vfs.NewMem()), strings.NewReader(`{"users":`+users+`}`))
		if err == nil || !strings.Contains(err.Error(), "line 1: user ") || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), ">secret") {
			t.Errorf("%s: %v", users, err)
		}
	}
}

// A backup from the time of a blocked migration must still yield its other rows.
func TestExportRows_RowThatFailsItsMigration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		w := &watched{cluster: newCluster(t, 3)}
		defer w.close()
		w.startWith(nil, oldTags)
		w.update(func(tx *quorate.Tx) {
			oldTags.Put(tx, "ann", "")
			oldTags.Put(tx, "bob", "red")
		})
		backup := w.mustBackup(0)
		for name, step := range map[string]quorate.Part{
			"an error": newTags,
			"a panic":  quorate.Migrate(oldTags, func(_, tag string) int { return 9 / len(tag) }),
			"a move":   quorate.Move(oldTags, quorate.NewTable[string, int]("sizes"), func(key, tag string) (string, int) { return key, 9 / len(tag) }, nil),
		} {
			service := quorate.Define("kv", kv.Service, step)
			rows := exportRows(t, service, backup)
			if !strings.Contains(rows, `{"table":"tags","key":"ann","row":""}`) || !strings.Contains(rows, `"key":"bob","row":3}`) {
				t.Errorf("after %s the rows are\n%s", name, rows)
			}
			if err := node.ExportRows(service, onDisk(vfs.NewMem()), strings.NewReader(rows), new(bytes.Buffer)); err == nil {
				t.Errorf("after %s the failed row is imported", name)
			}
			if corrected := exportRows(t, service, []byte(strings.Replace(rows, `"row":""`, `"row":"tan"`, 1))); !strings.Contains(corrected, `"key":"ann","row":3}`) {
				t.Errorf("after %s the corrected rows are\n%s", name, corrected)
			}
		}
	})
}
