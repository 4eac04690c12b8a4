package s3

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// rereadEvery is how long credentials without an expiry are used. Another program may rotate them in a file.
const rereadEvery = 5 * time.Minute

// credentialCache keeps credentials, and fetches new ones when half of their remaining time has passed.
type credentialCache struct {
	fetch func(context.Context) (credentials.Value, error)

	mu        sync.Mutex // guards the fields below; it is not held during a fetch
	keys      credentials.Value
	refreshAt time.Time // zero if there are no keys
}

// get returns complete credentials. It waits no longer than limit for new ones, and continues with the old ones until
// they expire.
func (c *credentialCache) get(ctx context.Context, limit time.Duration) (credentials.Value, error) {
	c.mu.Lock()
	old, fresh := c.keys, time.Now().Before(c.refreshAt)
	c.mu.Unlock()
	if fresh {
		return old, nil
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, stallError(limit))
	defer cancel()
	keys, err := c.fetch(ctx)
	if err == nil && !isComplete(keys) { // the request would be anonymous
		err = errors.New("the source returned no access key or no secret key")
	}
	if err != nil {
		if !time.Now().Before(old.Expiration) {
			return credentials.Value{}, err
		}
		keys = old
	}
	wait := rereadEvery
	if !keys.Expiration.IsZero() {
		wait = time.Until(keys.Expiration) / 2
	}
	c.set(keys, time.Now().Add(wait))
	return keys, nil
}

// forget drops credentials that the server has rejected.
func (c *credentialCache) forget() { c.set(credentials.Value{}, time.Time{}) }

func (c *credentialCache) set(keys credentials.Value, refreshAt time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.keys, c.refreshAt = keys, refreshAt
}

func isComplete(keys credentials.Value) bool {
	return keys.AccessKeyID != "" && keys.SecretAccessKey != ""
}
