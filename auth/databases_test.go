package auth_test

import (
	"bytes"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/ops/dump"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/quoratetest"
)

// Each user has rights for the key k in a database of its own, and tries to reach the key k in another one.
func TestRights_OtherDatabases(t *testing.T) {
	onFollower(t, func(s *server, _ *quoratetest.Cluster) {
		for _, c := range []struct {
			rules      string
			own, other int
		}{
			{"~k*", 0, 1},
			{"~table(kv)", 0, 15},
			{"~table(kv.1)", 1, 10},
			{"~table(kv.*)", 2, 0},
		} {
			admin, u := s.dial(), s.newUser(fmt.Sprint("user", c.other), "+@all -@admin "+c.rules)
			filled := strings.NewReplacer("OWN", fmt.Sprint(c.own), "OTHER", fmt.Sprint(c.other)).Replace
			admin.want(filled("FLUSHALL; SELECT OWN; SET k mine; SELECT OTHER; SET k secret"), "OK")
			for _, line := range []string{
				"SELECT OTHER; GET k", "SELECT OTHER; SET k 1", "SELECT OTHER; SCAN 0", "SELECT OTHER; DBSIZE", "SELECT OTHER; RANDOMKEY",
				"SELECT OTHER; FLUSHDB", "SELECT OTHER; WATCH k", "SELECT OTHER; BLPOP k 1", "SELECT OTHER; XREAD BLOCK 1 STREAMS k 0",
				"SELECT OTHER; MOVE k OWN", "SELECT OTHER; COPY k k2 DB OWN", "SELECT OWN; MOVE k OTHER", "SELECT OWN; COPY k k DB OTHER REPLACE",
				"SELECT OWN; MULTI; SELECT OTHER; GET k; EXEC",
				"SELECT OWN; EVAL redis.call('SELECT',OTHER)return(redis.pcall('GET','k')) 0",
				"SELECT OWN; EVAL return(redis.pcall('MOVE','k',OTHER)) 0",
			} {
				u.want(filled(line), ".*no permissions.*")
			}
			for _, line := range []string{
				`POST /v1/get@OTHER {"key":"k"}`, `POST /v1/put@OTHER {"key":"k","value":1}`, `POST /v1/scan@OTHER {}`, `POST /v1/flush@OTHER {}`,
				`POST /v1/redis_ro@OTHER {"args":["XLEN","k"]}`, `POST /v1/txn@OTHER {"if":[{"get":{"key":"k"},"fails":"not_found"}]}`,
				`POST /v1/rename@OWN {"key":"k","to":"k","to_db":OTHER}`, `POST /v1/copy@OWN {"key":"k","to":"k2","to_db":OTHER}`,
				"GET /v1/watch@OTHER?follow=false",
			} {
				u.wantStatus(filled(line), 403)
			}
			if c.other != 0 { // a step cannot name database 0
				u.wantStatus(filled(`POST /v1/txn@OWN {"then":[{"get@OTHER":{"key":"k"}}]}`), 403)
			}
			for _, on := range []quorate.Executor{u.client, s.node} {
				ctx := auth.As(s.Context(), u.name)
				_, err := quorate.Ask(ctx, on, kv.Get{Key: "k"}, kv.InDatabase(c.other))
				s.wantCode(err, quorate.CodeForbidden)
				for _, err := range kv.WatchDatabase(ctx, on, c.other, 0) {
					s.wantCode(err, quorate.CodeForbidden)
					break
				}
			}
			var exported bytes.Buffer
			s.must(dump.Cluster{Executor: u.client, Timeout: time.Minute}.Export(s.Context(), &exported, 0))
			if text := exported.String(); !strings.Contains(text, "mine") || strings.Contains(text, "secret") {
				s.Errorf("%s exports %q", c.rules, text)
			}
			u.want(filled("SELECT OWN; FLUSHALL; MULTI; FLUSHALL; EXEC; DBSIZE"), "0")
			admin.want("MULTI; KEYS *; GET k; EXEC", "k secret")
		}
	})
}
