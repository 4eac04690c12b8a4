package s3

import (
	"bytes"
	"context"
	"crypto/md5"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/minio/minio-go/v7"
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
	// markHeader holds a random text that tells the object of an upload from an earlier one of the same name.
	markHeader = "X-Amz-Meta-Upload"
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
type upload struct {
	store *store
	ctx   context.Context
	name  string

	pending []byte // not yet sent; at most partBytes
	id      string // empty until the first part is sent
	mark    string // the value of markHeader
	parts   []minio.CompletePart
	sent    int64 // bytes in parts
	err     error // of the first Write that failed
}

func (u *upload) run(write func(io.Writer) error) error {
	defer u.store.sweeper.protect(u.name)()
	err := write(u)
	if err == nil {
		err = u.finish()
	}
	if err != nil && u.id != "" {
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
	return &request{verb: "write", key: u.store.prefix + u.name, right: "s3:PutObject", advice: u.store.settings.encryptionAdvice()}
}

// digests returns the checksums of the pending bytes. A bucket with Object Lock requires MD5.
func (u *upload) digests() (md5Base64, sha256Hex string) {
	md5Sum, sha256Sum := md5.Sum(u.pending), sha256.Sum256(u.pending)
	return base64.StdEncoding.EncodeToString(md5Sum[:]), hex.EncodeToString(sha256Sum[:])
}

func (u *upload) finish() error {
	if u.err != nil {
		return u.err
	}
	if u.id == "" {
		return u.sendWhole()
	}
	if err := u.sendPart(); err != nil {
		return err
	}
	return u.complete()
}

func (u *upload) sendWhole() error {
	r := u.request()
	md5Sum, sha256Sum := u.digests()
	return u.commit(r, func(c *client) error {
		c.header = u.store.settings.encryption
		_, err := c.PutObject(u.ctx, standIn, r.key, bytes.NewReader(u.pending), int64(len(u.pending)), md5Sum, sha256Sum,
			minio.PutObjectOptions{DisableContentSha256: true}) // that is, no signature for each chunk
		return err
	})
}

func (u *upload) begin() error {
	r := u.request()
	u.mark = rand.Text()
	return u.store.do(u.ctx, r, func(c *client) (err error) {
		c.header = u.store.settings.encryption
		u.id, err = c.NewMultipartUpload(u.ctx, standIn, r.key, minio.PutObjectOptions{UserMetadata: map[string]string{markHeader: u.mark}})
		if err == nil && u.id == "" {
			return errors.New("the server returned no upload id")
		}
		return err
	})
}

// sendPart sends the pending bytes as the next part.
func (u *upload) sendPart() error {
	if len(u.parts) == maxParts {
		return fmt.Errorf("write %s/%s: an upload to S3 is limited to %d GiB: use a directory", u.store, u.name, u.sent>>30)
	}
	if u.id == "" {
		if err := u.begin(); err != nil {
			return err
		}
	}
	r := u.request()
	md5Sum, sha256Sum := u.digests()
	return u.store.do(u.ctx, r, func(c *client) error {
		part, err := c.PutObjectPart(u.ctx, standIn, r.key, u.id, len(u.parts)+1, bytes.NewReader(u.pending), int64(len(u.pending)),
			minio.PutObjectPartOptions{Md5Base64: md5Sum, Sha256Hex: sha256Sum, DisableContentSha256: true})
		if err != nil {
			return err
		}
		u.parts = append(u.parts, minio.CompletePart{PartNumber: part.PartNumber, ETag: part.ETag})
		u.sent += part.Size
		u.pending = u.pending[:0]
		return nil
	})
}

func (u *upload) complete() error {
	r := u.request()
	r.extra = time.Duration(u.sent/firstPartBytes) * assemblyPerPart
	err := u.commit(r, func(c *client) error {
		_, err := c.CompleteMultipartUpload(u.ctx, standIn, r.key, u.id, u.parts, minio.PutObjectOptions{})
		return err
	})
	if r.failures > 1 && hasCode(err, "NoSuchUpload") { // an earlier attempt may have succeeded, and lost its answer
		var object minio.ObjectInfo
		_ = u.store.do(u.ctx, &request{}, func(c *client) (err error) { // if this fails too, the first error stands
			object, err = c.StatObject(u.ctx, standIn, r.key, minio.StatObjectOptions{})
			return err
		})
		if object.Metadata.Get(markHeader) == u.mark {
			return nil
		}
	}
	return err
}

// abort deletes the parts, which are invisible but cost money.
func (u *upload) abort() error {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(u.ctx), abortLimit)
	defer cancel()
	r := &request{verb: "abort the upload of", key: u.store.prefix + u.name, right: "s3:AbortMultipartUpload"}
	err := u.store.do(ctx, r, func(c *client) error { return c.AbortMultipartUpload(ctx, standIn, r.key, u.id) })
	if err == nil || hasCode(err, "NoSuchUpload") || hasCode(err, "NoSuchKey") {
		return nil
	}
	u.store.sweeper.hurry()
	return err
}
