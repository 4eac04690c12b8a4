//go:build long

package s3

import (
	"errors"
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/quorate/quorate/backup"
)

func TestPut_Encryption(t *testing.T) {
	const key = "arn:aws:kms:eu-central-1:111122223333:key/1234"
	for method, config := range map[string]Config{
		"AES256": {Encryption: "AES256"}, "aws:kms": {KMSKeyID: key}, "aws:kms:dsse": {Encryption: "aws:kms:dsse", KMSKeyID: key},
	} {
		withMock(t, func(t *testing.T, m *mock) {
			m.fault = func(w http.ResponseWriter, r *http.Request) bool {
				got := r.Header.Get("x-amz-server-side-encryption") + r.Header.Get("x-amz-server-side-encryption-aws-kms-key-id")
				signed := strings.Contains(r.Header.Get("Authorization"), "x-amz-server-side-encryption")
				switch begins := kindOf(r) == "put" || kindOf(r) == "begin"; {
				case begins && (got != method+config.KMSKeyID || !signed):
					refuse(403, "AccessDenied")(w, r)
				case !begins && got != "":
					refuse(400, "InvalidArgument")(w, r)
				default:
					return false
				}
				return true
			}
			for _, data := range [][]byte{{1}, twoParts} {
				wantError(t, put(t.Context(), m.store(), "a", data), "x-amz-server-side-encryption", "--backup-sse")
				wantError(t, put(t.Context(), m.storeAt("s3://bkt/p", Config{KMSKeyID: "other"}), "a", data), "--backup-sse-kms-key-id", "kms:GenerateDataKey")
				s := m.storeAt("s3://bkt/p", config)
				must(t, put(t.Context(), s, "a", data))
				must(t, expect(t.Context(), s, "a", data))
			}
		})
	}
}

func TestNew_RefusesInvalidEncryption(t *testing.T) {
	for want, config := range map[string]Config{
		"must be AES256": {Encryption: "yes"}, "takes no KMS key": {Encryption: "AES256", KMSKeyID: "k"}, `"a\nb" is not`: {KMSKeyID: "a\nb"},
	} {
		_, err := New("s3://bkt", config)
		wantError(t, err, want)
	}
}

func TestPut_PolicyRequiresIfNoneMatch(t *testing.T) {
	for kind, data := range map[string][]byte{"put": {1}, "complete": twoParts} {
		withMock(t, func(t *testing.T, m *mock) {
			required := true
			m.fail(kind, always, func(w http.ResponseWriter, r *http.Request) {
				answer := m.serve
				m.with(func() {
					switch createOnly := r.Header.Get("If-None-Match") == "*"; {
					case required && !createOnly:
						answer = refuse(403, "AccessDenied")
					case createOnly && m.objects[r.URL.Path[1:]] != nil:
						answer = refuse(412, "PreconditionFailed")
					}
				})
				answer(w, r)
			})
			s := m.store()
			must(t, put(t.Context(), s, "a", data))
			must(t, put(t.Context(), s, "b", data))
			if m.count(kind) != 3 {
				t.Errorf("%s: two objects took %d requests", kind, m.count(kind))
			}
			for _, s := range []backup.Store{s, m.store()} {
				if err := put(t.Context(), s, "a", data); !errors.Is(err, backup.ErrLocked) || len(m.uploads) > 0 {
					t.Errorf("%s: a replacement returns %v, and leaves %d uploads", kind, err, len(m.uploads))
				}
			}
			m.with(func() { required = false })
			must(t, put(t.Context(), s, "a", data))
		})
	}
}

func TestServerError_Locks(t *testing.T) {
	const denied = `AccessDenied User: u is not authorized to perform: s3:%s on resource: "arn:aws:s3:::immutable/a" %s`
	for answer, want := range map[string]bool{
		"RetentionPolicyNotMet": true, "ObjectUnderActiveHold": true, "ObjectLockedByBucketPolicy": true, "MaxVersionsExceeded": true,
		"AccessDenied Access Denied": false,
		fmt.Sprintf(denied, "DeleteObject", "with an explicit deny in a resource-based policy"):                   true,
		fmt.Sprintf(denied, "PutObject", "with an explicit deny in a resource-based policy"):                      false,
		fmt.Sprintf(denied, "DeleteObject", "because no identity-based policy allows the s3:DeleteObject action"): false,
	} {
		code, message, _ := strings.Cut(answer, " ")
		if err := (serverError{code: code, message: message}); errors.Is(err, backup.ErrLocked) != want {
			t.Errorf("%s: a lock is %v", answer, !want)
		}
	}
}

func TestListFirst(t *testing.T) {
	withMock(t, func(t *testing.T, m *mock) {
		m.pageSize = 2
		for i := range 9 {
			m.objects[fmt.Sprint("p/", i)] = nil
		}
		s := m.store().(backup.SortedStore)
		objects, err := s.ListFirst(t.Context(), "", 2)
		if err != nil || len(objects) != 2 || objects[0].Name != "0" || m.last().URL.Query().Get("max-keys") != "2" {
			t.Errorf("%s gives %v, %v", m.last().URL, objects, err)
		}
		m.fail("list", 1, reply("<ListBucketResult><IsTruncated>true</IsTruncated><NextContinuationToken>p/</NextContinuationToken>"+
			"<Contents><Key>p/z</Key></Contents><Contents><Key>p/y</Key></Contents></ListBucketResult>"))
		if objects, err := s.ListFirst(t.Context(), "", 2); err != nil || len(objects) != 11 {
			t.Errorf("a server that does not sort gives %v, %v", objects, err)
		}
	})
}
