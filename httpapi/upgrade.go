package httpapi

import (
	"context"
	"net/http"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/inner"
)

// The path of an operation has one segment after /v1, so these paths take no name from a service.
const (
	upgradeStatusPath = "/v1/upgrade/status"
	upgradeFinishPath = "/v1/upgrade/finish"
)

// upgradeStatus serves GET /v1/upgrade/status.
func (s *Server) upgradeStatus(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" {
		s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters", upgradeStatusPath))
		return
	}
	sendJSON(w, s.config.UpgradeStatus(r.Context()))
}

// finishUpgrade serves POST /v1/upgrade/finish. The step cannot be undone, so a request that may mean
// something else is refused.
func (s *Server) finishUpgrade(w http.ResponseWriter, r *http.Request) {
	if err := readEmptyRequest(w, r, upgradeFinishPath); err != nil {
		s.fail(w, nil, err)
		return
	}
	timeout, err := readTimeout(r.Header)
	if err != nil {
		s.fail(w, nil, err)
		return
	}
	ctx, cancel := context.WithTimeout(r.Context(), timeout)
	defer cancel()
	if err = inner.Of(s.users).Administer(ctx, "finish-upgrade"); err == nil {
		err = s.config.FinishUpgrade(ctx)
	}
	if err != nil {
		sendFailure(w, failureOf(s.config.Log, err))
		return
	}
	sendJSON(w, s.config.UpgradeStatus(r.Context()))
}
