package httpapi

import (
	"net/http"

	"github.com/quorate/quorate"
)

// The path of an operation has one segment after /v1, so this path takes no name from a service.
const upgradeStatusPath = "/v1/upgrade/status"

// upgradeStatus serves GET /v1/upgrade/status.
func (s *Server) upgradeStatus(w http.ResponseWriter, r *http.Request) {
	if r.URL.RawQuery != "" {
		s.fail(w, nil, quorate.Errorf(quorate.CodeInvalid, "%s has no query parameters", upgradeStatusPath))
		return
	}
	sendJSON(w, s.config.UpgradeStatus(r.Context()))
}
