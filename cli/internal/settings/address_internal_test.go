package settings

import "testing"

func TestHostName(t *testing.T) {
	for text, want := range map[string]string{
		"db_1.example.com.": "db_1.example.com.", ".example.com": ".example.com", "*.example.com": ".example.com", "https://a.test:8443/": "a.test",
		"[::1]:80": "::1", "::1": "::1", "bücher.test": "bücher.test", "a.test b.test": "", "a;b": "", "*": "", "a.test/path": "",
	} {
		if got, err := HostName(text); got != want || (err == nil) != (want != "") {
			t.Errorf("%q is %q, %v", text, got, err)
		}
	}
}
