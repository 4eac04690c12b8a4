package s3

import (
	"errors"
	"fmt"
	"io/fs"
	"regexp"
	"strings"

	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/quorate/quorate/backup"
)

// This file has what the policy of a bucket may demand of an upload, and how servers word their refusals.

// kmsKeyBytesMax is the limit of KMS for the id of a key.
const kmsKeyBytesMax = 2048

// encryption is what the request that begins an object asks for. The zero value leaves it to the bucket's default.
type encryption struct {
	method types.ServerSideEncryption
	key    *string
}

func parseEncryption(config Config) (encryption, error) {
	method, key := config.Encryption, config.KMSKeyID
	if method == "" && key != "" {
		method = "aws:kms"
	}
	switch {
	case method == "":
		return encryption{}, nil
	case method != "AES256" && method != "aws:kms" && method != "aws:kms:dsse":
		return encryption{}, fmt.Errorf("the server-side encryption is %.40q: must be AES256, aws:kms or aws:kms:dsse", method)
	case key == "":
		return encryption{method: types.ServerSideEncryption(method)}, nil
	case method == "AES256":
		return encryption{}, errors.New("the server-side encryption AES256 takes no KMS key: use aws:kms")
	case len(key) > kmsKeyBytesMax || strings.ContainsFunc(key, func(r rune) bool { return r <= ' ' || r > '~' }):
		return encryption{}, fmt.Errorf("%.100q is not the id, alias or ARN of a KMS key", key)
	}
	return encryption{types.ServerSideEncryption(method), &key}, nil
}

// advice returns what else may be wrong if an upload is denied. S3 does not say which
// condition of a policy has failed.
func (e encryption) advice() string {
	const names = "--backup-sse and --backup-sse-kms-key-id (Config.Encryption, Config.KMSKeyID)"
	switch e.method {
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
func (u *upload) commit(r *request, send func(ifNoneMatch *string) error) error {
	try := func(createOnly bool) error {
		var ifNoneMatch *string
		if createOnly {
			ifNoneMatch = new("*")
		}
		err := r.explain(u.ctx, send(ifNoneMatch))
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
	return lockCode.MatchString(e.code) || lockMessage.MatchString(e.message)
}
