package server

import (
	"context"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/sys/crosssite"
	"github.com/quorate/quorate/internal/sys/httpserver"
)

// trustKey is the context key of a crosssite.Trust.
type trustKey struct{}

// WithTrusted returns a context for ServeHandler, which then also accepts the requests from other origins that trusted accepts:
//
//	trusted := http.NewCrossOriginProtection()
//	trusted.AddInsecureBypassPattern("POST /login/callback") // the handler verifies the login's state
//	if err := trusted.AddTrustedOrigin("https://app.example.com"); err != nil {
//		return err
//	}
//	return server.ServeHandler(server.WithTrusted(ctx, trusted), port, handler)
//
// Config.TrustedOrigins still applies, and is enough for a list of origins. A pattern is for a callback whose origin is not known,
// or is sent as null. The deny handler of trusted is not used.
func WithTrusted(ctx context.Context, trusted *http.CrossOriginProtection) context.Context {
	if trusted == nil {
		return ctx
	}
	return context.WithValue(ctx, trustKey{}, append(slices.Clip(trustOf(ctx)), trusted))
}

func trustOf(ctx context.Context) crosssite.Trust {
	trust, _ := ctx.Value(trustKey{}).(crosssite.Trust)
	return trust
}

// trustOrigins returns the protection that accepts the origins of Config.TrustedOrigins.
func trustOrigins(origins []string) (*http.CrossOriginProtection, error) {
	trusted := http.NewCrossOriginProtection()
	for _, text := range origins {
		origin, err := crosssite.ParseOrigin(text)
		if err == nil {
			err = trusted.AddTrustedOrigin(origin)
		}
		if err != nil {
			return nil, fmt.Errorf("TrustedOrigins: %w", err)
		}
	}
	return trusted, nil
}

// originWarningInterval is the least time between two warnings about refused origins, because any page can cause them.
const originWarningInterval = time.Minute

const trustAdvice = "if the page is yours, add its origin with --trusted-origin (server.Config.TrustedOrigins or server.WithTrusted)"

// originCheck is the handler that refuses the writes of foreign pages. It marks the requests of trusted pages for the declared
// routes behind it, which would refuse them too.
type originCheck struct {
	next  http.Handler
	trust crosssite.Trust
	log   *slog.Logger

	mu     sync.Mutex
	warned time.Time // guarded by mu
}

// ServeHTTP implements http.Handler.
func (c *originCheck) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	isForeignWrite := crosssite.IsWrite(r)
	switch {
	case (isForeignWrite || crosssite.Is(r)) && c.trust.Covers(r):
		c.next.ServeHTTP(w, crosssite.AsTrusted(r))
	case isForeignWrite:
		c.warn(r)
		err := quorate.Errorf(crosssite.Code, "a page of the origin %.128q may not write here: %s", r.Header.Get("Origin"), trustAdvice)
		httpapi.WriteError(w, r, httpserver.Refusal{Err: err})
	default:
		c.next.ServeHTTP(w, r)
	}
}

// warn logs a refusal. The response has no CORS headers, so a browser hides it from the page's developer, and reports only a
// failure of CORS.
func (c *originCheck) warn(r *http.Request) {
	c.mu.Lock()
	isDue := time.Since(c.warned) >= originWarningInterval
	if isDue {
		c.warned = time.Now()
	}
	c.mu.Unlock()
	if isDue {
		c.log.Warn("refused a write from a page of another origin; "+trustAdvice,
			"origin", fmt.Sprintf("%.128s", r.Header.Get("Origin")), "path", fmt.Sprintf("%.128s", r.URL.Path))
	}
}
