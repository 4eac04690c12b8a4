package s3

import (
	"context"
	"regexp"
	"slices"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	awss3 "github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
)

const (
	// An upload is abandoned if it has got no part for abandonedAfter. If the times of its parts are unknown, it is
	// abandoned when it is older than maxUploadAge.
	abandonedAfter = 10 * time.Minute
	maxUploadAge   = 24 * time.Hour
	// sweepLimit bounds a sweep, which delays a Put. The next sweep does the rest.
	sweepLimit = 5 * time.Second
)

// scheduledName matches the names of backups and log segments that package backup makes.
var scheduledName = regexp.MustCompile(`-\d{20}-.+\.(qbk|qlog)$`)

// sweeper knows when to look for abandoned uploads, and which uploads are running in this process.
type sweeper struct {
	mu      sync.Mutex // guards the fields below
	next    time.Time
	running []string // names
}

// protect marks a name as being uploaded, until done is called.
func (s *sweeper) protect(name string) (done func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running = append(s.running, name)
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		i := slices.Index(s.running, name)
		s.running = slices.Delete(s.running, i, i+1)
	}
}

func (s *sweeper) isRunning(name string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Contains(s.running, name)
}

// takeTurn reports whether a sweep is due, and then plans the next one.
func (s *sweeper) takeTurn() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if time.Now().Before(s.next) {
		return false
	}
	s.next = time.Now().Add(abandonedAfter)
	return true
}

// hurry makes a sweep due.
func (s *sweeper) hurry() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.next = time.Time{}
}

// abortAbandoned aborts the uploads that a killed node or a failed abort has left, if a sweep is due. It ignores
// errors, since the rights for it are optional.
func (s *store) abortAbandoned(ctx context.Context) {
	if !s.sweeper.takeTurn() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, sweepLimit)
	defer cancel()
	input := &awss3.ListMultipartUploadsInput{Bucket: &s.bucket, Prefix: &s.prefix, Delimiter: new("/")}
	page, err := s.client.ListMultipartUploads(ctx, input, (&request{store: s}).send)
	if err != nil {
		return
	}
	now, ok := awsmiddleware.GetServerTime(page.ResultMetadata)
	if !ok {
		now = time.Now()
	}
	for _, u := range page.Uploads {
		name, ok := s.nameOf(aws.ToString(u.Key))
		if ok && scheduledName.MatchString(name) && !s.sweeper.isRunning(name) && s.isAbandoned(ctx, u, now) {
			_ = s.abort(ctx, *u.Key, u.UploadId)
		}
	}
}

// isAbandoned reports whether an upload is known to be abandoned. now is the time of the server.
func (s *store) isAbandoned(ctx context.Context, u types.MultipartUpload, now time.Time) bool {
	active := aws.ToTime(u.Initiated) // zero if the server does not tell
	isAncient := !active.IsZero() && now.Sub(active) > maxUploadAge
	pages := awss3.NewListPartsPaginator(s.client, &awss3.ListPartsInput{Bucket: &s.bucket, Key: u.Key, UploadId: u.UploadId})
	for pages.HasMorePages() && now.Sub(active) > abandonedAfter { // sweepLimit ends a listing that has no end
		page, err := pages.NextPage(ctx, (&request{store: s}).send)
		if err != nil || aws.ToBool(page.IsTruncated) && !pages.HasMorePages() {
			return isAncient
		}
		for _, part := range page.Parts {
			if aws.ToTime(part.LastModified).IsZero() {
				return isAncient
			}
			if part.LastModified.After(active) {
				active = *part.LastModified
			}
		}
	}
	return !active.IsZero() && now.Sub(active) > abandonedAfter
}
