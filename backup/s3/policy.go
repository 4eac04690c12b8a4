package s3

import (
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"regexp"
	"strings"

	"github.com/quorate/quorate/backup"
)

// This file has what the policy of a bucket may demand of an upload, and how servers word their refusals.

const (
	encryptionHeader = "X-Amz-Server-Side-Encryption"
	kmsKeyHeader     = encryptionHeader + "-Aws-Kms-Key-Id"
	// kmsKeyBytesMax is the limit of KMS for the id of a key.
	kmsKeyBytesMax = 2048
)

// encryptionHeaders returns the headers of a request that begins an object. The parts of an upload must not have them.
func encryptionHeaders(config Config) (http.Header, error) {
	method, key := config.Encryption, config.KMSKeyID
	if method == "" && key != "" {
		method = "aws:kms"
	}
	switch {
	case method == "":
		return nil, nil
	case method != "AES256" && method != "aws:kms" && method != "aws:kms:dsse":
		return nil, fmt.Errorf("the server-side encryption is %.40q: must be AES256, aws:kms or aws:kms:dsse", method)
	case key == "":
		return http.Header{encryptionHeader: {method}}, nil
	case method == "AES256":
		return nil, errors.New("the server-side encryption AES256 takes no KMS key: use aws:kms")
	case len(key) > kmsKeyBytesMax || strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return nil, fmt.Errorf("%.100q is not the id, alias or ARN of a KMS key", key)
	}
	return http.Header{encryptionHeader: {method}, kmsKeyHeader: {key}}, nil
}

// encryptionAdvice returns what else may be wrong if an upload is denied. S3 does not say which
// condition of a policy has failed.
func (s *settings) encryptionAdvice() string {
	const names = "--backup-sse and --backup-sse-kms-key-id (Config.Encryption, Config.KMSKeyID)"
	switch s.encryption.Get(encryptionHeader) {
	case "":
		return "if the bucket's policy requires the header x-amz-server-side-encryption, set " + names
	case "AES256":
		return "if the bucket's policy requires another encryption than AES256, change " + names
	default:
		return "check that " + names + " match the bucket's policy, and that the key allows kms:GenerateDataKey and kms:Decrypt"
	}
}

// commit sends the request that makes an object appear. A policy may deny it without If-None-Match, while that header
// replaces no object, and some servers reject it. So commit begins with the form that has succeeded last, and tries
// the other form after a refusal.
func (u *upload) commit(r *request, send func(*client) error) error {
	try := func(createOnly bool) error {
		err := u.store.do(u.ctx, r, func(c *client) error {
			c.createOnly = createOnly
			return send(c)
		})
		if err == nil {
			u.store.createOnly.Store(createOnly)
		}
		return err
	}
	createOnly := u.store.createOnly.Load()
	first := try(createOnly)
	if !errors.Is(first, fs.ErrPermission) && !hasCode(first, "PreconditionFailed") {
		return first
	}
	second := try(!createOnly)
	if second == nil || errors.Is(second, backup.ErrLocked) || hasCode(second, "NoSuchUpload") {
		return second
	}
	return first
}

var (
	// lockCode matches RetentionPolicyNotMet and ObjectUnderActiveHold of Google, ObjectLockedByBucketPolicy of R2,
	// MaxVersionsExceeded of MinIO, the answer to If-None-Match, and their like.
	lockCode = regexp.MustCompile(`(?i)Retention|ActiveHold|ObjectLocked|Immutable|MaxVersions|PreconditionFailed`)
	// lockMessage matches only phrases, since a message may have the name of the bucket.
	lockMessage = regexp.MustCompile(`(?i)WORM protected|protected by object lock|s3:DeleteObject .* explicit deny`)
)

// isLock reports whether the server protects an object on purpose.
func (e serverError) isLock() bool {
	return lockCode.MatchString(e.answer.Code) || lockMessage.MatchString(e.answer.Message)
}
