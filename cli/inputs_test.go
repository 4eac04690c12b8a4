package cli_test

import (
	"io"
	"os"
	"strings"
	"testing"

	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/cli"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/kv"
	kvredis "github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/pki"
	"github.com/quorate/quorate/respapi"
)

func isRefusedText(got result) bool {
	return got.exit == 2 && strings.Contains(got.log, "save it as UTF-8")
}

func TestPasswordFile_AsPeopleSaveIt(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		login := func(password, content string) result {
			addr := mustServe(t, &fake{reply: done}, func(c *respapi.Config) { c.Users = auth.New(nil, auth.Config{Password: password}) })
			return run(t, "", "get", "k", "--addr", addr, "--password-file", mustWrite(t, "password", content))
		}
		for name, content := range testkit.Encodings("\r\n sesäm \r\n \r\n") {
			if got := login(" sesäm ", string(content)); got.exit != 0 {
				t.Errorf("%s: %+v", name, got)
			}
		}
		for name, content := range testkit.RefusedEncodings("sesame\n") {
			if got := login("sesame", string(content)); !isRefusedText(got) {
				t.Errorf("%s: %+v", name, got)
			}
		}
		for content, want := range map[string]string{"sesame \r\n": "ends with a space", "sesame\n# note\n": "several lines"} {
			if got := login("sesame", content); got.exit != 1 || !strings.Contains(got.log, want) {
				t.Errorf("%q: %+v", content, got)
			}
		}
	})
}

func TestStandardInput_JSONIsDecodedAndValuesAreExact(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		addr := mustServe(t, inmem.New(kv.Service))
		for name, content := range testkit.Encodings("{\"then\": [\r\n{\"put\":{\"key\":\"k\",\"value\":\"ж\"}}]}\r\n") {
			if got := run(t, string(content), "txn", "-", "--addr", addr); !strings.Contains(got.out, `"value":"ж"`) {
				t.Errorf("txn in %s: %+v", name, got)
			}
			if got := run(t, string(content), "put", "k", "--stdin", "-o", "raw", "--addr", addr); got.out != string(content) {
				t.Errorf("put in %s: %+v", name, got)
			}
		}
		for name, content := range testkit.RefusedEncodings(`{"then":[{"put":{"key":"k","value":"` + strings.Repeat("v", 50) + `"}}]}`) {
			for _, command := range []string{"txn -", "txn --stdin", "put k --stdin --json", "rows put kv k -"} {
				if got := run(t, string(content), append(strings.Fields(command), "--addr", addr)...); !isRefusedText(got) {
					t.Errorf("%s in %s: %+v", command, name, got)
				}
			}
		}
	})
}

func TestRedis_Dash(t *testing.T) {
	null, err := os.Open(os.DevNull)
	if err != nil {
		t.Fatal(err)
	}
	defer null.Close()
	inBubble(t, func(t *testing.T) {
		addr := mustServe(t, inmem.New(kvredis.Service))
		var out strings.Builder
		for _, step := range []struct {
			in      io.Reader
			command string
		}{
			{null, "redis RPUSH l - - --escaped"}, {strings.NewReader("piped"), "redis RPUSH l --stdin"}, {null, "redis-ro LRANGE l 0 -1"},
			{null, "redis ZADD z -inf a"}, {strings.NewReader("x"), "redis-ro ZRANGEBYLEX z - +"}, {strings.NewReader("x"), "redis-ro zrange z - + bylex"},
		} {
			cli.Run(t.Context(), kvredis.Service, append(strings.Fields(step.command), "--addr", addr), step.in, &out, &out, networkOptions(t)...)
		}
		if got := strings.Join(strings.Fields(out.String()), " "); got != "2 3 - - piped 1 a a" {
			t.Errorf("the output is %s", got)
		}
	})
}

func TestConfigFile_InAnyEncoding(t *testing.T) {
	dir := t.TempDir()
	for name, content := range testkit.Encodings("\r\ndata-dir: " + dir + "\r\nhttp: 127.0.0.1:1\r\n\r\npeer: 127.0.0.1:2\r\nname: ж\r\n---\r\n") {
		if got := run(t, "", "config", "check", "--config", mustWrite(t, "node.yaml", string(content))); !strings.Contains(got.out, "name: ж #") {
			t.Errorf("%s: %+v", name, got)
		}
	}
}

func TestConfigCheck_RefusesFilesThatAreNotText(t *testing.T) {
	for flag, text := range map[string]string{"--config": "name: ann\n", "--secret-file": pki.NewSecret() + "\n", "--resp-password-file": "sesame\n"} {
		for name, content := range testkit.RefusedEncodings(text) {
			if got := run(t, "", "config", "check", "--data-dir", t.TempDir(), "--http", "127.0.0.1:1", "--peer", "127.0.0.1:2", flag, mustWrite(t, "file", string(content))); !isRefusedText(got) {
				t.Errorf("%s in %s: %+v", flag, name, got)
			}
		}
	}
}

func TestConfigCheck_AdvisesSingleQuotesForBackslashes(t *testing.T) {
	for text, advises := range map[string]bool{
		`data-dir: "C:\dir"`: true, `data-dir: "C:\Users\ann"`: true, `data-dir: "C:\data\"`: true, `log-file: "D:\temp\n1.log"`: true,
		`join: ["a:1", "b\q"]`: true, "data-dir: 'C:\\dir'\nname: [": false, "# \"C:\\dir\"\nname: [": false,
	} {
		got := run(t, "", "config", "check", "--config", mustWrite(t, "node.yaml", text))
		if got.exit != 2 || strings.Contains(got.log, "use single quotes") != advises {
			t.Errorf("%s: %+v", text, got)
		}
	}
}

func TestServe_Alone_HasTheAddressesOfDev(t *testing.T) {
	for flags, want := range map[string]string{
		"--debug-addr 127.0.0.1:7300":                    "--http 127.0.0.1:7300 and",
		"--debug-addr 127.0.0.1:7301":                    "--resp 127.0.0.1:7301 and",
		"--debug-addr 127.0.0.1:7302":                    "--peer 127.0.0.1:7302 and",
		"--debug-addr 127.0.0.1:7301 --http 127.0.0.1:1": "alone: true", // no Redis port
	} {
		got := run(t, "", append([]string{"config", "check", "--alone", "--data-dir", t.TempDir()}, strings.Fields(flags)...)...)
		if !strings.Contains(got.out+got.log, want) {
			t.Errorf("%s: %+v, want %q", flags, got, want)
		}
	}
}
