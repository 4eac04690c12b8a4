package s3

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"net/http"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/quorate/quorate/backup"
	"github.com/quorate/quorate/internal/base/backoff"
)

const (
	// A request is sent up to maxAttempts times. The pauses double from firstBackoff to maxBackoff, and are up to
	// half shorter: 6 to 11 s in all.
	maxAttempts  = 10
	firstBackoff = 100 * time.Millisecond
	maxBackoff   = 2 * time.Second

	// An attempt ends after firstStallLimit without progress. Later attempts have lastStallLimit, and the second stall
	// ends the request: a server that has stopped answering is reported after 45 s.
	firstStallLimit = 15 * time.Second
	lastStallLimit  = 30 * time.Second
)

// request is one request to S3, over all of its attempts.
type request struct {
	verb, key string        // for the error
	right     string        // the action that a policy must allow
	advice    string        // for a denial that may have another cause than the right
	extra     time.Duration // is added to the stall limits

	failures, stalls int
}

func (r *request) stallLimit() time.Duration {
	if r.stalls == 0 {
		return firstStallLimit + r.extra
	}
	return lastStallLimit + r.extra
}

// do calls send until it succeeds or the request has failed.
func (s *store) do(ctx context.Context, r *request, send func(*client) error) error {
	for {
		err := s.attempt(ctx, r.stallLimit(), send)
		if err == nil {
			return nil
		}
		err = s.backOff(ctx, r, err)
		if err != nil {
			return err
		}
	}
}

// backOff counts a failed attempt. It returns nil when it is time for the next one, or else the error of the request.
func (s *store) backOff(ctx context.Context, r *request, cause error) error {
	r.failures++
	if _, ok := errors.AsType[stallError](cause); ok {
		r.stalls++
		// What has silenced this connection, such as a firewall that lost its state, has silenced the idle ones too.
		(&http.Client{Transport: s.settings.transport}).CloseIdleConnections()
	}
	retryable := isRetryable(cause)
	if answer, ok := errors.AsType[minio.ErrorResponse](cause); ok {
		retryable = s.adaptTo(answer) || retryable
		cause = serverError{answer, r.right, r.advice}
	} else if !errors.Is(cause, ctx.Err()) {
		// Only the text: a missing token file is not a missing backup, and a broken connection is not a truncated one.
		cause = errors.New(cause.Error())
	}
	if retryable && r.failures < maxAttempts && r.stalls < 2 {
		pause := backoff.Schedule{Min: firstBackoff, Max: maxBackoff}.After(r.failures)
		if backoff.Sleep(ctx, pause-rand.N(pause/2)) {
			return nil
		}
	}
	if ctx.Err() != nil && !errors.Is(cause, ctx.Err()) {
		cause = fmt.Errorf("%w (%w)", cause, ctx.Err())
	}
	return fmt.Errorf("%s %s%s/%s: %w", r.verb, scheme, s.bucket, r.key, cause)
}

// adaptTo corrects the credentials or the region after an answer that blames them. It reports whether another attempt
// may succeed because of that.
func (s *store) adaptTo(answer minio.ErrorResponse) bool {
	switch answer.Code {
	case "ExpiredToken", "TokenRefreshRequired":
		s.credentials.forget()
		return true
	case "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId", "SignatureDoesNotMatch":
		s.credentials.forget()
		return false
	}
	answer.Region = strings.TrimSpace(answer.Region)
	misdirected := answer.StatusCode/100 == 3 || answer.StatusCode == http.StatusBadRequest
	if !misdirected || !regionName.MatchString(answer.Region) {
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	changed := s.region != answer.Region
	s.region = answer.Region
	return changed || answer.Code == "PermanentRedirect" || answer.Code == "AuthorizationHeaderMalformed"
}

// isRetryable reports whether the cause of an error may pass within seconds.
func isRetryable(err error) bool {
	if answer, ok := errors.AsType[minio.ErrorResponse](err); ok {
		switch answer.Code {
		case "SlowDown", "InternalError", "RequestTimeout", "OperationAborted", "ConditionalRequestConflict", "BadDigest", "IncompleteBody", "XAmzContentSHA256Mismatch":
			return true
		}
		status := answer.StatusCode
		return status == http.StatusRequestTimeout || status == http.StatusTooManyRequests ||
			status >= 500 && status != http.StatusNotImplemented
	}
	_, final := errors.AsType[permanent](err)
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	return !final && !untrusted && !plain
}

// permanent is an error that another attempt would get too.
type permanent struct{ error }

// serverError is an error that the server has sent.
type serverError struct {
	answer minio.ErrorResponse
	right  string
	advice string
}

// Error implements error.
func (e serverError) Error() string {
	text := fmt.Sprintf("%s: %s (status %d)", oneLine(e.answer.Code), oneLine(e.answer.Error()), e.answer.StatusCode)
	switch {
	case e.isLock():
		return text + "; the bucket does not allow this object to be replaced or deleted"
	case e.answer.Code != "AccessDenied":
		return text
	case e.advice != "":
		return text + "; " + e.advice + "; otherwise the credentials need the right " + e.right
	}
	return text + "; the credentials need the right " + e.right
}

// Is makes the error match fs.ErrNotExist, fs.ErrPermission or backup.ErrLocked. A missing bucket is not a missing file.
func (e serverError) Is(target error) bool {
	if target == backup.ErrLocked {
		return e.isLock()
	}
	return target == fs.ErrNotExist && e.answer.Code == "NoSuchKey" || target == fs.ErrPermission && e.answer.Code == "AccessDenied"
}

func hasCode(err error, code string) bool {
	e, ok := errors.AsType[serverError](err)
	return ok && e.answer.Code == code
}

// oneLine makes a foreign text fit into a message.
func oneLine(text string) string {
	return fmt.Sprintf("%.500s", strings.Join(strings.Fields(text), " "))
}
