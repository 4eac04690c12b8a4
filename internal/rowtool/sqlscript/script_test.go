package sqlscript_test

import (
	"cmp"
	"database/sql"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/core"
	"github.com/quorate/quorate/internal/rowtool/sqlscript"
	"github.com/quorate/quorate/internal/test/inmem"
	"github.com/quorate/quorate/internal/test/seeds"
	"github.com/quorate/quorate/internal/test/testkit"
)

// level is shown as text, and cents by a marshaler of JSON.
type (
	level int
	cents int64
)

func (l level) MarshalText() ([]byte, error) { return fmt.Appendf(nil, "level %d", int(l)), nil }

func (c cents) MarshalJSON() ([]byte, error) { return fmt.Appendf(nil, `"%d ct"`, int64(c)), nil }

type nested struct {
	Amount int64 `json:"amount,string,omitempty"`
	Text   string
	Secret string `json:"-" quorate:"store"`
}

// awkward has texts that a shell, a database or the escapes of a script could take for something else.
var awkward = []string{
	"", "'", "''", `\`, `\'`, `"`, ";", "--", "/*", "*/", "$$", ":ON_ERROR_STOP", ":'a'", "\n", "\r\n", "\r", "\n.exit 3\n", "\n\\q\n", "\n\\.\n", "\ngo\n", "\n/\n",
	"\nCOMMIT;\n", "\nerror: \n", "');DROP TABLE other;--", "~", "~n", "~t", "\x1a", "\x04", "\t", "\x1b[2J", "\x00", "\xff", "\xc3", "007", "1e3", "NULL", "é", "日本", "😀", "\uFEFF", "\u2028",
}

// columnNames has names that clash with keywords, with each other, or with the columns of the databases.
var columnNames = []string{"order", "select", "xmin", "true", "a b", "Größe", "n"}

func drawText(r *rand.Rand) (text string) {
	for range r.IntN(4) {
		text += awkward[r.IntN(len(awkward))]
	}
	return text
}

// inDatabase returns a text as the manual says that it arrives.
func inDatabase(text string) (stored string) {
	for i, r := range text {
		if r == 0 || r == utf8.RuneError {
			stored += fmt.Sprintf("\uFFFD%02x", text[i])
		} else {
			stored += string(r)
		}
	}
	return stored
}

// query is a question in each dialect, and its answer. The answers of both shells are whole numbers or hexadecimal digits.
type query struct{ sqlite, postgres, want string }

func both(sql string, want any) query { return query{sql, sql, fmt.Sprint(want)} }

// kind is a type of fields. queries asks about a column of the table drawn, which has some values.
type kind struct {
	draw    func(*rand.Rand) any
	queries func(column string, values []any) []query
}

// numberKind is for a type whose values are numbers in SQL. number returns a value times scale, which is whole, and whether it is not NULL.
func numberKind[T any](suffix string, scale int64, draw func(*rand.Rand) T, number func(T) (int64, bool)) kind {
	return kind{func(r *rand.Rand) any { return draw(r) }, func(column string, values []any) []query {
		var count, sum, over int64
		most := int64(math.MinInt64)
		for _, v := range values {
			if n, ok := number(v.(T)); ok {
				count, sum, most = count+1, sum+n, max(most, n)
				if n > 100*scale {
					over++
				}
			}
		}
		column = strings.TrimSuffix(column, `"`) + suffix + `"`
		whole := func(sql string) string {
			if scale == 1 {
				return sql
			}
			return fmt.Sprintf("CAST(round(%s * %d) AS bigint)", sql, scale)
		}
		return []query{
			both("SELECT count("+column+") FROM drawn", count), both("SELECT count(*) FROM drawn WHERE "+column+" > 100", over),
			both("SELECT "+whole("sum("+column+")")+" FROM drawn", sum), both("SELECT "+whole("max("+column+")")+" FROM drawn", most),
		}
	}}
}

// orderedKind is for a type whose values must keep their order and their identity.
func orderedKind[T any](draw func(*rand.Rand) T, compare func(a, b T) int, collation string) kind {
	return kind{func(r *rand.Rand) any { return draw(r) }, func(column string, values []any) []query {
		var less, equal int
		for _, a := range values {
			for _, b := range values {
				switch compare(a.(T), b.(T)) {
				case -1:
					less++
				case 0:
					equal++
				}
			}
		}
		join := fmt.Sprintf("SELECT count(*) FROM drawn a JOIN drawn b ON a.%s %%s b.%[1]s", column)
		return []query{both(fmt.Sprintf(join, "="), equal), {fmt.Sprintf(join, "<"), fmt.Sprintf(join, "<") + collation, strconv.Itoa(less)}}
	}}
}

func drawInt(r *rand.Rand) int64 { return []int64{0, 9, 10, 1000, -5, 1<<53 + 1}[r.IntN(6)] }

func textQueries(sqlite, postgres string, want []string) (queries []query) {
	for key, text := range want {
		queries = append(queries, query{
			fmt.Sprintf("SELECT 'x' || lower(hex(%s)) FROM drawn WHERE key = %d", sqlite, key),
			fmt.Sprintf("SELECT 'x' || encode(%s, 'hex') FROM drawn WHERE key = %d", postgres, key), fmt.Sprintf("x%x", text),
		})
	}
	return queries
}

func mapped(values []any, text func(any) string) (texts []string) {
	for _, v := range values {
		texts = append(texts, text(v))
	}
	return texts
}

var kinds = []kind{
	numberKind("", 1, drawInt, func(n int64) (int64, bool) { return n, true }),
	numberKind("", 1, func(r *rand.Rand) cents { return cents(drawInt(r)) }, func(c cents) (int64, bool) { return int64(c), true }),
	numberKind("_number", 1, func(r *rand.Rand) level { return level(r.IntN(200)) }, func(l level) (int64, bool) { return int64(l), true }),
	numberKind("", 1, func(r *rand.Rand) *int32 { return []*int32{nil, new(r.Int32()), new(int32(0))}[r.IntN(3)] }, func(n *int32) (int64, bool) {
		return int64(*cmp.Or(n, new(int32))), n != nil
	}),
	numberKind("", 1, func(r *rand.Rand) sql.NullInt64 { return sql.NullInt64{Int64: drawInt(r), Valid: r.IntN(3) > 0} }, func(n sql.NullInt64) (int64, bool) { return n.Int64, n.Valid }),
	numberKind("", 8, func(r *rand.Rand) float64 { return float64(r.IntN(4000)-1000) / 8 }, func(f float64) (int64, bool) { return int64(f * 8), true }),
	numberKind("", 1000, func(r *rand.Rand) time.Duration {
		return []time.Duration{0, 500 * time.Millisecond, -1500 * time.Millisecond, 90 * time.Second, 2 * time.Hour}[r.IntN(5)]
	}, func(d time.Duration) (int64, bool) { return d.Milliseconds(), true }),
	orderedKind(func(r *rand.Rand) uint64 {
		return []uint64{0, 9, 10, 1<<63 - 1, 1 << 63, 1<<63 + 1, 1e19, math.MaxUint64}[r.IntN(8)]
	}, cmp.Compare, ""),
	orderedKind(func(r *rand.Rand) float64 {
		return []float64{math.Inf(-1), -1e300, 0, 0.1, 1e300, math.Inf(1)}[r.IntN(6)]
	}, cmp.Compare, ""),
	orderedKind(func(r *rand.Rand) time.Time {
		second := time.Date(2030, 1, 5, 23, 59, 59, 0, time.FixedZone("", 3600*r.IntN(2)))
		return []time.Time{{}, second, second.Add(time.Microsecond), second.Add(500 * time.Millisecond), second.Add(time.Second)}[r.IntN(5)]
	}, time.Time.Compare, ""),
	orderedKind(drawText, func(a, b string) int { return strings.Compare(inDatabase(a), inDatabase(b)) }, ` COLLATE "C"`),
	{func(r *rand.Rand) any { return drawText(r) }, func(column string, values []any) []query {
		return textQueries(column, "convert_to("+column+", 'UTF8')", mapped(values, func(v any) string { return inDatabase(v.(string)) }))
	}},
	{func(r *rand.Rand) any { return []byte(drawText(r)) }, func(column string, values []any) []query {
		return textQueries(column, column, mapped(values, func(v any) string { return string(v.([]byte)) }))
	}},
	{func(r *rand.Rand) any { return r.IntN(2) == 0 }, func(column string, values []any) []query {
		return []query{both("SELECT count(*) FROM drawn WHERE "+column, strings.Count(fmt.Sprint(values), "true"))}
	}},
	{func(r *rand.Rand) any { return []nested{{drawInt(r), drawText(r), "hunter2"}} }, func(column string, values []any) []query {
		var sum int64
		texts := mapped(values, func(v any) string { sum += v.([]nested)[0].Amount; return inDatabase(v.([]nested)[0].Text) })
		return append(textQueries(column+"->0->>'text'", "convert_to("+column+"->0->>'text', 'UTF8')", texts),
			query{"SELECT sum(" + column + "->0->>'amount') FROM drawn", "SELECT sum((" + column + "->0->'amount')::bigint) FROM drawn", fmt.Sprint(sum)})
	}},
}

const rowCount = 24

// drawScript returns the script of two tables with random types and rows, and queries with the answers that Go computes.
func drawScript(t *testing.T, r *rand.Rand) (script string, queries []query) {
	fields := []reflect.StructField{
		{Name: "Owner", Type: reflect.TypeFor[int64](), Tag: `json:"owner,string"`}, {Name: "Secret", Type: reflect.TypeFor[string](), Tag: `json:"-" quorate:"store"`},
	}
	columns := [][]any{make([]any, rowCount), slices.Repeat([]any{"hunter2"}, rowCount)}
	joined := 0
	for i := range rowCount {
		owner := drawInt(r)
		if columns[0][i] = owner; owner == 9 || owner == 1<<53+1 {
			joined++
		}
	}
	queries = append(queries, both(`SELECT count(*) FROM drawn JOIN "the ""owners""" o ON owner = o.key`, joined))
	for i, k := range r.Perm(len(kinds))[:len(columnNames)] {
		values := make([]any, rowCount)
		for row := range values {
			values[row] = kinds[k].draw(r)
		}
		name, typ := columnNames[i], reflect.TypeOf(values[0])
		options := []string{"", ",omitempty", ",omitzero"}
		if typ == reflect.TypeFor[int64]() || typ == reflect.TypeFor[uint64]() || typ == reflect.TypeFor[bool]() {
			options = []string{",string", ",string,omitempty"}
		}
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("F", i), Type: typ, Tag: reflect.StructTag(fmt.Sprintf("json:%q", name+options[r.IntN(len(options))]))})
		if name == "xmin" && typ != reflect.TypeFor[level]() {
			name += "_2"
		}
		columns, queries = append(columns, values), append(queries, kinds[k].queries(`"`+name+`"`, values)...)
	}
	drawn, owners := core.NewTable("drawn", reflect.TypeFor[int](), reflect.StructOf(fields)), quorate.NewTable[int64, string](`the "owners"`)
	service := quorate.Define("app", core.Hooks.NewPart(drawn).(quorate.Part), owners)
	tx := bridge.NewTx(service, inmem.New(service).Data, core.ApplyContext{})
	var lines strings.Builder
	err := core.RunView(bridge.Handle(&tx.View), func() error {
		owners.Put(tx, 9, drawText(r))
		owners.Put(tx, 1<<53+1, drawText(r))
		owners.Put(tx, 1<<53, "a float takes it for the key before")
		for key := range rowCount {
			slot := drawn.Slot()
			*slot.Key.(*int) = key
			for i, values := range columns {
				reflect.ValueOf(slot.Row).Elem().Field(i).Set(reflect.ValueOf(values[key]))
			}
			drawn.Write(bridge.Handle(&tx.View), slot, core.Put, time.Time{})
		}
		return sqlscript.Write(bridge.Handle(&tx.View), nil, func(line []byte) bool { fmt.Fprintf(&lines, "%s\n", line); return true })
	})
	if err != nil || strings.Contains(lines.String(), "hunter2") {
		t.Fatalf("the script has failed, or has a hidden field: %v\n%s", err, &lines)
	}
	return lines.String(), queries
}

// shell returns the command that reads SQL from its input.
type shell func() *exec.Cmd

func (s shell) run(input string) (string, error) {
	cmd := s()
	cmd.Stdin = strings.NewReader(input)
	output, err := cmd.CombinedOutput()
	return string(output), err
}

func sqlite(t *testing.T) shell {
	program, file := testkit.Program(t, "sqlite3"), filepath.Join(t.TempDir(), "test.db")
	return func() *exec.Cmd { return exec.Command(program, "-init", os.DevNull, file) }
}

// postgres starts a server that has only a socket in its own directory. Its settings differ from those that a script needs.
func postgres(t *testing.T) shell {
	testkit.Long(t)
	psql := testkit.Program(t, "psql")
	found, _ := filepath.Glob("/usr/lib/postgresql/*/bin/initdb") // the pattern is valid
	if len(found) == 0 {
		testkit.SkipMissing(t, "the server of PostgreSQL is not installed")
	}
	dir, err := os.MkdirTemp("", "pg") // the path of a socket must be short
	if err == nil {
		err = os.Chmod(dir, 0o777)
	}
	if err != nil {
		t.Fatal(err)
	}
	server := func(program string, args ...string) {
		args = append([]string{filepath.Join(filepath.Dir(found[0]), program), "-D", filepath.Join(dir, "data")}, args...)
		if os.Getuid() == 0 { // it refuses to run as root
			args = append([]string{"setpriv", "--reuid=nobody", "--regid=nogroup", "--clear-groups"}, args...)
		}
		cmd := exec.Command(args[0], args[1:]...)
		cmd.Dir = dir
		if output, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%s: %v: %s", program, err, output)
		}
	}
	t.Cleanup(func() { _ = os.RemoveAll(dir) })
	server("initdb", "-N", "-E", "UTF8", "--locale=C", "-U", "test")
	server("pg_ctl", "start", "-w", "-l", filepath.Join(dir, "log"), "-o",
		"-F -k "+dir+" -c listen_addresses= -c timezone=Asia/Tokyo -c standard_conforming_strings=off -c client_encoding=LATIN1")
	t.Cleanup(func() { server("pg_ctl", "stop", "-m", "immediate") })
	return func() *exec.Cmd { return exec.Command(psql, "-XAt", "-h", dir, "-U", "test", "postgres") }
}

func TestScript_RandomTypes_GiveTheAnswersOfGo(t *testing.T) {
	for name, start := range map[string]func(*testing.T) shell{"sqlite": sqlite, "postgres": postgres} {
		t.Run(name, func(t *testing.T) {
			db := start(t)
			var script string
			for seed := range seeds.From(t, testkit.Size[uint64](10, 40)) {
				r := rand.New(rand.NewPCG(seed, 0))
				var queries []query
				script, queries = drawScript(t, r)
				if output, err := db.run(script); err != nil || output != "" {
					t.Fatalf("seed %d: %v: %s\n%s", seed, err, output, script)
				}
				other, _ := drawScript(t, r)
				_, _ = db.run(other[:r.IntN(len(other)-len(sqlscript.Commit))]) // it breaks off, and must change nothing
				var input []string
				for _, q := range queries {
					input = append(input, map[string]string{"sqlite": q.sqlite, "postgres": q.postgres}[name]+";\n")
				}
				output, err := db.run(map[string]string{"postgres": "\\encoding UTF8\n"}[name] + strings.Join(input, ""))
				answers := strings.Split(output, "\n")
				for i, q := range queries {
					if err != nil || len(answers) != len(queries)+1 || answers[i] != q.want {
						t.Fatalf("seed %d: %s must give %s: %v\n%s\n%s", seed, input[i], q.want, err, output, script)
					}
				}
			}
			if _, err := db.run("DROP TABLE drawn; CREATE TABLE drawn (own int); INSERT INTO drawn VALUES (7);"); err != nil {
				t.Fatal(err)
			}
			_, err := db.run(script)
			if own, _ := db.run("SELECT own FROM drawn;"); err == nil || own != "7\n" {
				t.Errorf("the script has replaced a table that no script has made: %v, %s", err, own)
			}
		})
	}
}
