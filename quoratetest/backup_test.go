package quoratetest_test

import (
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/quoratetest"
)

func TestCheckBackup(t *testing.T) {
	testkit.Long(t)
	old := quorate.NewTable[int, string]("ages")
	quorate.Define("people", old) // or the services of other tests that list no tables would have it
	ages := quorate.TryMigrate(old, func(_ int, age string) (int, error) { return strconv.Atoi(age) })
	service, path := quorate.Define("people", ages), filepath.Join(t.TempDir(), "rows.json")
	check := func(want string) {
		t.Helper()
		got := strings.Join(quoratetest.Fails(func(fake testing.TB) { quoratetest.CheckBackup(withDirs{t, fake}, service, path) }), "\n")
		if (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("the check fails with %q, want %q", got, want)
		}
	}
	check("read the backup")
	for age, want := range map[string]string{"30": "", "thirty": `table "ages" failed for row 7`} {
		if err := os.WriteFile(path, []byte(`{"table":"ages","key":7,"row":"`+age+`"}`), 0o600); err != nil {
			t.Fatal(err)
		}
		check(want)
	}
}

// withDirs is a real test whose errors go to a fake one.
type withDirs struct {
	testing.TB
	fake testing.TB
}

func (t withDirs) Errorf(format string, args ...any) { t.fake.Errorf(format, args...) }
