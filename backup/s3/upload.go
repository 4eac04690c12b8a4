package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const (
	// S3 allows maxParts, and the size of a backup is not known in advance. The first half of the parts have
	// firstPartBytes, which is 78 GiB. Then the size doubles after each 1,000 parts, up to 256 MiB: 796 GiB in all.
	maxParts       = 10_000
	firstPartBytes = 16 << 20
	// assemblyPerPart is how long a server may be silent for each part when it joins them: some copy them, at 80 MiB/s.
	assemblyPerPart = 200 * time.Millisecond
	// abortLimit bounds the abort of a failed upload. The node may be stopping.
	abortLimit = 5 * time.Second
	// markKey is the metadata with a random text that tells the object of an upload from an earlier one of the same name.
	markKey = "upload"
)

// partBytes returns the size of the part that follows some parts.
func (s *store) partBytes(parts int) int {
	return s.firstPart << min(max(0, parts/1000-4), 4)
}

// Put implements backup.Store.
func (s *store) Put(ctx context.Context, name string, write func(io.Writer) error) error {
	u := &upload{store: s, ctx: ctx, name: name}
	if err := u.run(write); err != nil {
		return err
	}
	s.abortAbandoned(ctx)
	return nil
}

// upload stores one object. It holds one part in memory, and sends an object that fits into it with one request.
// The SDK's transfer manager would hold three parts, and its parts cannot grow.
type upload struct {
	store *store
	ctx   context.Context
	name  string

	pending []byte  // not yet sent; at most partBytes
	id      *string // nil until the first part is sent
	mark    string  // the value of markKey
	parts   []types.CompletedPart
	sent    int64 // bytes in parts
	err     error // of the first Write that failed
}

func (u *upload) run(write func(io.Writer) error) error {
	defer u.store.sweeper.protect(u.name)()
	err := write(u)
	if err == nil {
		err = u.finish()
	}
	if err != nil && u.id != nil {
		return errors.Join(err, u.abort())
	}
	return err
}

// Write implements io.Writer.
func (u *upload) Write(p []byte) (n int, err error) {
	for u.err == nil && n < len(p) {
		size := u.store.partBytes(len(u.parts))
		if len(u.pending) == size {
			u.err = u.sendPart()
			continue
		}
		next := p[n:min(len(p), n+size-len(u.pending))]
		if needed := len(u.pending) + len(next); needed > cap(u.pending) { // append would copy five times the size
			u.pending = append(make([]byte, 0, min(2*needed, size)), u.pending...)
		}
		u.pending = append(u.pending, next...)
		n += len(next)
	}
	return n, u.err
}

func (u *upload) request() *request {
	return &request{store: u.store, verb: "write", key: u.store.prefix + u.name, right: "s3:PutObject", advice: u.store.encryption.advice()}
}

// contentMD5 returns the checksum of the pending bytes. Each server accepts MD5, and a bucket with Object Lock requires a checksum.
func (u *upload) contentMD5() *string {
	sum := md5.Sum(u.pending)
	return new(base64.StdEncoding.EncodeToString(sum[:]))
}

func (u *upload) finish() error {
	if u.err != nil {
		return u.err
	}
	if u.id == nil {
		return u.sendWhole()
	}
	if err := u.sendPart(); err != nil {
		return err
	}
	return u.complete()
}

func (u *upload) sendWhole() error {
	s, r := u.store, u.request()
	return u.commit(r, func(ifNoneMatch *string) error {
		_, err := s.client.PutObject(u.ctx, &awss3.PutObjectInput{
			Bucket: &s.bucket, Key: &r.key, Body: bytes.NewReader(u.pending), ContentMD5: u.contentMD5(), IfNoneMatch: ifNoneMatch,
			ServerSideEncryption: s.encryption.method, SSEKMSKeyId: s.encryption.key,
		}, r.send)
		return err
	})
}

func (u *upload) begin() error {
	s, r := u.store, u.request()
	u.mark = rand.Text()
	begun, err := s.client.CreateMultipartUpload(u.ctx, &awss3.CreateMultipartUploadInput{
		Bucket: &s.bucket, Key: &r.key, Metadata: map[string]string{markKey: u.mark}, ContentType: new("application/octet-stream"),
		ServerSideEncryption: s.encryption.method, SSEKMSKeyId: s.encryption.key,
	}, r.send)
	if err == nil && aws.ToString(begun.UploadId) == "" {
		err = errors.New("the server returned no upload id")
	}
	if err == nil {
		u.id = begun.UploadId
	}
	return r.explain(u.ctx, err)
}

// sendPart sends the pending bytes as the next part.
func (u *upload) sendPart() error {
	if len(u.parts) == maxParts {
		return fmt.Errorf("write %s/%s: an upload to S3 is limited to %d GiB: use a directory", u.store, u.name, u.sent>>30)
	}
	if u.id == nil {
		if err := u.begin(); err != nil {
			return err
		}
	}
	r, number := u.request(), int32(len(u.parts)+1)
	part, err := u.store.client.UploadPart(u.ctx, &awss3.UploadPartInput{
		Bucket: &u.store.bucket, Key: &r.key, UploadId: u.id, PartNumber: &number, Body: bytes.NewReader(u.pending), ContentMD5: u.contentMD5(),
	}, r.send)
	if err != nil {
		return r.explain(u.ctx, err)
	}
	u.parts = append(u.parts, types.CompletedPart{PartNumber: &number, ETag: part.ETag})
	u.sent += int64(len(u.pending))
	u.pending = u.pending[:0]
	return nil
}

func (u *upload) complete() error {
	s, r := u.store, u.request()
	r.extra = time.Duration(u.sent/firstPartBytes) * assemblyPerPart
	err := u.commit(r, func(ifNoneMatch *string) error {
		_, err := s.client.CompleteMultipartUpload(u.ctx, &awss3.CompleteMultipartUploadInput{
			Bucket: &s.bucket, Key: &r.key, UploadId: u.id, MultipartUpload: &types.CompletedMultipartUpload{Parts: u.parts}, IfNoneMatch: ifNoneMatch,
		}, r.send)
		return err
	})
	if r.attempts > 1 && hasCode(err, "NoSuchUpload") { // an earlier attempt may have succeeded, and lost its answer
		object, headErr := s.client.HeadObject(u.ctx, &awss3.HeadObjectInput{Bucket: &s.bucket, Key: &r.key}, u.request().send)
		if headErr == nil && object.Metadata[markKey] == u.mark {
			return nil
		}
	}
	return err
}

// abort deletes the parts of a failed upload, which are invisible but cost money.
func (u *upload) abort() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), abortLimit)
	defer cancel()
	err := u.store.abort(ctx, u.store.prefix+u.name, u.id)
	if err == nil || hasCode(err, "NoSuchUpload") || errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	u.store.sweeper.hurry()
	return err
}

func (s *store) abort(ctx context.Context, key string, id *string) error {
	r := &request{store: s, verb: "abort the upload of", key: key, right: "s3:AbortMultipartUpload"}
	_, err := s.client.AbortMultipartUpload(ctx, &awss3.AbortMultipartUploadInput{Bucket: &s.bucket, Key: &key, UploadId: id}, r.send)
	return r.explain(ctx, err)
}
