package httpapi

import "testing"

func TestServer_HasHost(t *testing.T) {
	hosts := []string{"n1", "DB.example.com", ".cluster.local"}
	for host, want := range map[string]bool{
		"": true, "localhost": true, "localhost:7300": true, "app.localhost": true, "127.0.0.1:7300": true, "[::1]:7300": true, "[::1]": true, "10.1.2.3": true,
		"quorate:7300": true, "db_1": true, "n1:7300": true, "N1": true, "db.example.com.:7300": true, "quorate.default.svc.cluster.local:7300": true,
		"evil.example:7300": false, "evil.example": false, "127.0.0.1.evil.example": false, "localhost.evil.example:7300": false, "evil-localhost.example": false,
		"n1.evil.example": false, "evil-n1.": false, "cluster.local.evil.example": false, "evilcluster.local": false, "n1@evil.example": false,
	} {
		if got := hasHost(hosts, host); got != want {
			t.Errorf("hasHost(%q) = %t, want %t", host, got, want)
		}
	}
}
