//go:build long

package s3

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"slices"
	"strings"
	"testing"

	"github.com/quorate/quorate/backup"
)

// checkContract checks what backup.Store promises, on an empty store.
func checkContract(t *testing.T, s backup.Store) {
	ctx := t.Context()
	wantList := func(prefix string, want ...backup.Object) {
		t.Helper()
		got, err := s.List(ctx, prefix)
		slices.SortFunc(got, func(a, b backup.Object) int { return strings.Compare(a.Name, b.Name) })
		if err != nil || !slices.Equal(got, want) {
			t.Fatalf("List(%q) = %v, %v; want %v", prefix, got, err, want)
		}
	}
	wantList("")
	if _, err := s.Get(ctx, "a"); !errors.Is(err, fs.ErrNotExist) {
		t.Fatalf("Get of a missing file: %v", err)
	}
	must(t, s.Delete(ctx, "a"))

	const odd = "b +%41&=ü?#"
	must(t, put(ctx, s, "a", []byte("replaced")))
	for name, data := range map[string][]byte{"a": content(300), "ab": nil, odd: content(1), "a.d/below": content(1)} {
		must(t, put(ctx, s, name, data))
		must(t, expect(ctx, s, name, data))
	}
	failure := errors.New("the backup failed")
	for _, name := range []string{"a", "new"} {
		err := s.Put(ctx, name, func(w io.Writer) error {
			io.WriteString(w, "half")
			return failure
		})
		if !errors.Is(err, failure) {
			t.Fatalf("Put that fails: %v", err)
		}
	}
	wantList("", backup.Object{Name: "a", Size: 300}, backup.Object{Name: "ab"}, backup.Object{Name: odd, Size: 1})
	wantList("b +", backup.Object{Name: odd, Size: 1})
	must(t, s.Delete(ctx, "a"))
	wantList("a", backup.Object{Name: "ab"})
}

func TestStore_Contract(t *testing.T) {
	for _, location := range []string{"s3://bkt", "s3://bkt/env=prod/a b+ü/"} {
		withMock(t, func(t *testing.T, m *mock) {
			checkContract(t, m.storeAt(location, Config{}))
			if dials, _ := m.conns(); dials != 1 || m.count("begin") != 0 {
				t.Errorf("%d connections and %d uploads in parts; want 1 and 0", dials, m.count("begin"))
			}
		})
	}
}

func TestOpen_Locations(t *testing.T) {
	for location, want := range map[string]string{
		"s3://b": "s3://b", "s3://b/": "s3://b", "s3://B_1//daily//./kv/": "s3://B_1/daily/kv", "s3://b/ann@home": "s3://b/ann@home",
	} {
		if s, err := Open(location); err != nil || s.String() != want {
			t.Errorf("%s: %v, %v; want %s", location, s, err, want)
		}
	}
	for _, location := range []string{
		"", "b/p", "gs://b", "s3://", "s3:///p", "s3://../p", "s3://a b", "s3://b/\n", "s3://b/\xff",
		"s3://ann:sesame@b/p", "s3://ann:sesame/x@b/p", "s3://b/p?secret=sesame",
	} {
		if _, err := Open(location); err == nil || strings.Contains(err.Error(), "sesame") {
			t.Errorf("%q: %v", location, err)
		}
	}
}

func TestList_Pages(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.pageSize = 3
		for i := range 10 {
			m.objects[fmt.Sprint("p/", i)] = nil
		}
		m.objects["p/"], m.objects["p2/0"] = nil, nil
		m.fail("list", 2, m.cut(150, hangUp))
		m.fail("list", 1, m.serve)
		if objects, err := m.store().List(t.Context(), ""); len(objects) != 10 || err != nil {
			t.Errorf("%v, %v", objects, err)
		}
	})
}

// An empty listing means that there are no backups, and a cluster may begin empty because of it.
func TestList_WrongAnswersAreErrors(t *testing.T) {
	const truncated = "<ListBucketResult><IsTruncated>true</IsTruncated>%s</ListBucketResult>"
	for want, handler := range map[string]http.HandlerFunc{
		"<html>":             reply("<html><body>Log in</body></html>"),
		"not a listing":      reply(""),
		"<Error>":            reply("<Error><Message>s3:ListBucket is denied</Message></Error>"),
		"NoSuchBucket":       refuse(404, "NoSuchBucket"),
		"repeats a page":     reply(truncated, "<NextContinuationToken>x</NextContinuationToken>"),
		"continuation token": reply(truncated, ""),
		"larger than 8 MiB":  func(w http.ResponseWriter, _ *http.Request) { w.Write(make([]byte, maxAnswerBytes+1)) },
	} {
		withMock(t, func(t *testing.T, m *mock) {
			m.fail("list", always, handler)
			_, err := m.store().List(t.Context(), "")
			wantError(t, err, "s3://bkt/p", want)
			if errors.Is(err, fs.ErrNotExist) {
				t.Errorf("%v is a missing file", err)
			}
		})
	}
}
