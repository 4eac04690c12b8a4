package server

import (
	"log/slog"
	"net/http"
	"slices"
	"strings"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/httpapi"
	"github.com/quorate/quorate/internal/base/inner"
	"github.com/quorate/quorate/internal/sys/httpserver"
)

// addLogLevel adds the routes that read and change Config.LogLevel. They need no majority, because a cluster without one is
// when an operator wants a detailed log.
func (s *Server) addLogLevel(routes map[string]http.Handler, users *auth.Users) {
	level := s.config.LogLevel
	if level == nil {
		return
	}
	handler := http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		err := users.CheckAdmin(r.Context())
		if err == nil && r.Method == http.MethodPost {
			err = changeLogLevel(level, r, users)
		}
		if err != nil {
			err = httpserver.Refusal{Err: err} // the level changes only after all checks
		}
		httpapi.WriteResult(w, strings.ToLower(level.Level().String()), err)
	})
	routes["GET /v1/log/level"] = handler
	routes["POST /v1/log/level"] = handler
}

func changeLogLevel(level *slog.LevelVar, r *http.Request, users *auth.Users) error {
	var args struct{ Level string }
	if err := httpapi.ReadArgs(r, &args); err != nil {
		return err
	}
	name := strings.ToLower(args.Level)
	var wanted slog.Level
	if !slices.Contains([]string{"debug", "info", "warn", "error"}, name) || wanted.UnmarshalText([]byte(name)) != nil {
		return quorate.Errorf(quorate.CodeInvalid, "level is %.40q, not debug, info, warn or error", args.Level)
	}
	level.Set(min(wanted, slog.LevelInfo)) // neither the old nor the new level may hide the audit line
	inner.Of(users).LogAction(r.Context(), "log-level "+name)
	level.Set(wanted)
	return nil
}
