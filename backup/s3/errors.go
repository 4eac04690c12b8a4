package s3

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/ratelimit"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	awshttp "github.com/aws/aws-sdk-go-v2/aws/transport/http"
	"github.com/aws/smithy-go"
	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/quorate/quorate/backup"
)

const (
	// A request is sent up to maxAttempts times. Each pause is random, up to a bound that doubles from firstBackoff, or
	// from 1 s after SlowDown, to maxBackoff: on average 7 to 9 s in all.
	maxAttempts  = 10
	firstBackoff = 200 * time.Millisecond
	maxBackoff   = 2 * time.Second
)

func (s *store) newRetryer() aws.Retryer {
	return retry.NewStandard(func(o *retry.StandardOptions) {
		o.BaseDelay, o.MaxBackoff = firstBackoff, maxBackoff
		o.RateLimiter = ratelimit.None // after an outage, the SDK's quota would leave a backup without retries
		o.Retryables = append([]retry.IsErrorRetryable{retry.IsErrorRetryableFunc(s.isRetryable)}, o.Retryables...)
	})
}

// isRetryable adds to the SDK's rules, and drops credentials that the server has rejected.
func (s *store) isRetryable(err error) aws.Ternary {
	answer := answerOf(err)
	switch answer.code {
	case "ExpiredToken", "TokenRefreshRequired":
		s.credentials.Invalidate()
		return aws.TrueTernary
	case "InvalidAccessKeyId", "InvalidToken", "InvalidTokenId", "SignatureDoesNotMatch":
		s.credentials.Invalidate()
	case "OperationAborted", "ConditionalRequestConflict", "BadDigest", "IncompleteBody", "XAmzContentSHA256Mismatch":
		return aws.TrueTernary
	}
	_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
	_, plain := errors.AsType[tls.RecordHeaderError](err)
	switch {
	case untrusted, plain:
		return aws.FalseTernary
	case answer.status == http.StatusRequestTimeout, answer.status > http.StatusNotImplemented:
		return aws.TrueTernary
	}
	return aws.UnknownTernary
}

// permanent is an error that another attempt would get too.
type permanent struct{ error }

// RetryableError tells the SDK not to retry.
func (permanent) RetryableError() bool { return false }

// explain turns an error of the SDK into an error of the store. It returns nil for nil.
func (r *request) explain(ctx context.Context, err error) error {
	if err == nil {
		return nil
	}
	answer := answerOf(err)
	answer.right, answer.advice = r.right, r.advice
	answer.isPathStyle = r.store.client.Options().UsePathStyle
	if final, ok := errors.AsType[permanent](err); ok {
		err = final
	} else if unsent, ok := errors.AsType[*smithyhttp.RequestSendError](err); ok {
		err = unsent.Err
	} else if operation, ok := errors.AsType[*smithy.OperationError](err); ok {
		err = operation.Err
	}
	switch {
	case answer.status >= 300:
		err = answer
	case ctx.Err() != nil:
		err = ctx.Err()
	default:
		// Only the text: a broken connection is not a truncated backup.
		err = errors.New(err.Error())
	}
	return fmt.Errorf("%s %s%s/%s: %w", r.verb, scheme, r.store.bucket, r.key, err)
}

// serverError is an error that the server has sent.
type serverError struct {
	status        int
	code, message string
	right, advice string // of the request
	isPathStyle   bool   // whether the request had the bucket in its path
}

// pathStyleRefusal matches how Aliyun OSS, Tencent COS, Huawei OBS and their like refuse a bucket in the path. It only adds advice.
var pathStyleRefusal = regexp.MustCompile(`(?i)SecondLevelDomain|path.?style|virtual.?host|third.level domain`)

const pathStyleAdvice = "the server wants the bucket in the host name: add addressing_style = virtual to the profile in ~/.aws/config, or in the file of AWS_CONFIG_FILE"

// answerOf returns the answer in an error of the SDK. Its status is 0 if there is none.
func answerOf(err error) (e serverError) {
	if response, ok := errors.AsType[*awshttp.ResponseError](err); ok {
		e.status = response.HTTPStatusCode()
	}
	if answer, ok := errors.AsType[smithy.APIError](err); ok {
		e.code, e.message = answer.ErrorCode(), answer.ErrorMessage()
	}
	// If the answer has no code, the SDK derives it from the status in the same way.
	e.code = cmp.Or(e.code, strings.ReplaceAll(http.StatusText(e.status), " ", ""))
	e.message = cmp.Or(e.message, http.StatusText(e.status))
	return e
}

// Error implements error.
func (e serverError) Error() string {
	text := fmt.Sprintf("%s: %s (status %d)", oneLine(e.code), oneLine(e.message), e.status)
	switch {
	case e.isLock():
		return text + "; the bucket does not allow this object to be replaced or deleted"
	case e.isPathStyle && pathStyleRefusal.MatchString(e.code+" "+e.message):
		return text + "; " + pathStyleAdvice
	case !e.Is(fs.ErrPermission):
		return text
	case e.advice != "":
		return text + "; " + e.advice + "; otherwise the credentials need the right " + e.right
	}
	return text + "; the credentials need the right " + e.right
}

// Is makes the error match fs.ErrNotExist, fs.ErrPermission or backup.ErrLocked. A missing bucket is not a missing file.
func (e serverError) Is(target error) bool {
	switch target {
	case fs.ErrNotExist:
		return e.code == "NoSuchKey" || e.code == "NotFound" && e.right != listRight
	case fs.ErrPermission:
		return e.code == "AccessDenied" || e.code == "Forbidden"
	}
	return target == backup.ErrLocked && e.isLock()
}

func hasCode(err error, code string) bool {
	e, ok := errors.AsType[serverError](err)
	return ok && e.code == code
}

// oneLine makes a foreign text fit into a message.
func oneLine(text string) string {
	return fmt.Sprintf("%.500s", strings.Join(strings.Fields(text), " "))
}
