package web_test

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/web"
)

func statusWithSecrets(context.Context) node.Status {
	damage := node.Damage{Cause: "secret"}
	integrity := node.Integrity{Damage: &damage, Repairs: []node.Repair{{Damage: damage, At: time.Now()}}}
	status := node.Status{
		Members:    []node.Member{{ID: "1", Term: 1, Voter: true, Reached: true, Role: node.Leader, Integrity: integrity}},
		Jobs:       []node.JobStatus{{Name: "reaper", Error: "secret"}},
		Migrations: []node.MigrationStatus{{Error: "secret"}},
		Backups:    &node.BackupStatus{Location: "secret", Member: "n1", Error: "secret"},
	}
	status.Attention = status.Concerns()
	return status
}

func TestEvents_OnlyAdministratorsGetDetails(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		revoked := time.Now().Add(1500 * time.Millisecond)
		untilRevoked := func(context.Context) error {
			if time.Now().After(revoked) {
				return errors.New("forbidden")
			}
			return nil
		}
		for _, check := range []func(context.Context) error{untilRevoked, nil} {
			d := web.New(web.Config{Status: statusWithSecrets, CheckAdmin: check})
			go d.Run(t.Context())
			w := httptest.NewRecorder()
			d.Routes()["GET /v1/events"].ServeHTTP(w, httptest.NewRequest("GET", "/v1/events", nil))
			for i, message := range strings.Split(w.Body.String(), "\n\n")[:4] {
				isAdmin := check != nil && i < 2
				if strings.Contains(message, "secret") != isAdmin || strings.Count(message, "job reaper has been failing") != 2 {
					t.Errorf("message %d, for an administrator: %t, is %s", i, isAdmin, message)
				}
			}
		}
	})
}
