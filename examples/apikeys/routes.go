package main

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/lease"
)

// signer derives the secret of a key from its id, so that a retry gets the same secret although none is stored.
type signer []byte

func (s signer) secret(id string) string {
	mac := hmac.New(sha256.New, s)
	mac.Write([]byte(id))
	return fmt.Sprintf("%s.%x", id, mac.Sum(nil))
}

// once makes the requests of one user of a tenant with the same Idempotency-Key take effect once.
func once(r *http.Request, tenant string) quorate.Option {
	return quorate.Once(httpapi.CallID(r, tenant, r.Header.Get("X-User")))
}

func routes(db quorate.Executor, sign signer) http.Handler {
	httpapi.RegisterStatus(errLimited.Code, http.StatusTooManyRequests)
	mux := http.NewServeMux()
	// A proxy in front of the application authenticates the user, and sets both headers.
	handle := func(pattern string, h func(ctx context.Context, r *http.Request, tenant string) (any, error)) {
		mux.HandleFunc(pattern, func(w http.ResponseWriter, r *http.Request) {
			tenant, user := r.Header.Get("X-Tenant"), r.Header.Get("X-User")
			if tenant == "" || user == "" {
				http.Error(w, "X-Tenant and X-User are required", http.StatusUnauthorized)
				return
			}
			result, err := h(quorate.WithCaller(r.Context(), user), r, tenant)
			httpapi.WriteResult(w, result, err)
		})
	}
	handle("POST /keys", func(ctx context.Context, r *http.Request, tenant string) (any, error) {
		var create Create
		if err := httpapi.ReadArgs(r, &create); err != nil {
			return nil, err
		}
		create.Tenant = tenant // after ReadArgs, so that the body cannot choose it
		key, err := quorate.Do(ctx, db, create, once(r, tenant))
		return map[string]any{"key": key, "secret": sign.secret(key.ID)}, err
	})
	handle("DELETE /keys/{name}", func(ctx context.Context, r *http.Request, tenant string) (any, error) {
		return quorate.Do(ctx, db, Revoke{tenant, r.PathValue("name")}, once(r, tenant))
	})
	handle("DELETE /keys", func(ctx context.Context, _ *http.Request, tenant string) (any, error) {
		return true, purge(ctx, db, tenant)
	})
	handle("GET /keys", func(ctx context.Context, r *http.Request, tenant string) (any, error) {
		return quorate.Ask(ctx, db, List{Tenant: tenant, Owner: r.FormValue("owner"), Prefix: r.FormValue("prefix"), After: r.FormValue("after")})
	})
	handle("GET /audit", func(ctx context.Context, r *http.Request, tenant string) (any, error) {
		return quorate.Ask(ctx, db, Trail{tenant, r.FormValue("after")})
	})
	mux.HandleFunc("GET /whoami", func(w http.ResponseWriter, r *http.Request) {
		secret := strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
		id, _, _ := strings.Cut(secret, ".")
		if !hmac.Equal([]byte(secret), []byte(sign.secret(id))) {
			httpapi.WriteResult(w, nil, errNoKey)
			return
		}
		ref, err := quorate.Do(r.Context(), db, Use{id})
		httpapi.WriteResult(w, ref, err)
	})
	return mux
}

// purge deletes all keys of a tenant in short commands. A lock keeps other instances from doing the same work.
func purge(ctx context.Context, db quorate.Executor, tenant string) error {
	session, err := lease.Keep(ctx, db, 10*time.Second)
	if err != nil {
		return err
	}
	defer session.Close(ctx) // releases the lock; if it fails, the session expires
	hold, err := session.TryLock(ctx, "purge:"+tenant)
	for more := true; more && err == nil; {
		more, err = quorate.Do(hold.Context(), db, Purge{tenant, hold.Token()})
	}
	return err
}
