package server_test

import (
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/kv"
)

func TestServer_StatedVersion_IsInTheStatusAndTheMetrics(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		config := inMemory(1)[0]
		config.Node.ArgsBytesMax = 2 << 20 // the server then wraps the service
		s := startService(t, quorate.Define("kv", kv.Service, quorate.ProgramVersion("v7.1")), config)
		s.ready(t)
		expect(t, s, request(http.MethodGet, "/v1/status", ""), http.StatusOK, `"version":"v7.1"`)
		expect(t, s, request(http.MethodGet, "/metrics", ""), http.StatusOK, `version="v7.1"`)
	})
}
