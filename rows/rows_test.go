package rows_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/auth"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/test/testkit"
	"github.com/quorate/quorate/lease"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/rows"
)

// fixture is a cluster of three nodes, which is edited through its leader or through a follower.
type fixture struct {
	*testing.T
	cluster *quoratetest.Cluster
	node    func() *quoratetest.Node
}

func onEachRole(t *testing.T, service *quorate.Service, test func(f fixture)) {
	for _, role := range []string{"leader", "follower"} {
		t.Run(role, func(t *testing.T) {
			if role == "leader" { // a follower runs the same code, and the leader replays its writes
				testkit.Long(t)
			}
			synctest.Test(t, func(t *testing.T) {
				c := quoratetest.NewCluster(t, service, 3)
				f := fixture{t, c, c.Leader}
				if role == "follower" {
					f.node = c.Follower
				}
				test(f)
			})
		})
	}
}

func (f fixture) editor() *rows.Editor { return rows.New(f.node().Node(), nil) }

func (f fixture) must(err error) {
	f.Helper()
	if err != nil {
		f.Fatal(err)
	}
}

func (f fixture) contains(got any, want string) {
	f.Helper()
	if text := fmt.Sprint(got); !strings.Contains(text, want) {
		f.Fatalf("got %.600s, want %.600s", text, want)
	}
}

func keyOf(table, key string) rows.Key { return rows.Key{Table: table, Key: []byte(key)} }

// get returns the line of a row, or the text of the error.
func (f fixture) get(key rows.Key) string {
	line, err := f.editor().Get(f.Context(), key)
	if err != nil {
		return err.Error()
	}
	return string(line)
}

func (f fixture) put(key rows.Key, row string) error {
	return errorOf(f.editor().Put(f.Context(), "", key, rows.Change{Row: []byte(row)}))
}

func errorOf[T any](_ T, err error) error { return err }

// update runs a function on the leader.
func (f fixture) update(fn func(*quorate.Tx)) {
	f.Helper()
	f.must(f.cluster.Leader().Update(f.Context(), func(tx *quorate.Tx) error { fn(tx); return nil }))
}

func (f fixture) deploy(release *quorate.Service) {
	for _, n := range f.cluster.All() {
		f.cluster.Upgrade(n, release)
	}
	time.Sleep(3 * time.Second)
}

type account struct {
	Mail    string
	Balance int64
	Secret  string `json:"-" quorate:"store"`
}

func byMail[K any](_ K, a account) (string, bool) { return a.Mail, true }

// wantIndex compares the rows in an index, which must be ready.
func wantIndex[K comparable, V any](f fixture, index quorate.Index[string, K, V], want string) {
	f.Helper()
	f.update(func(tx *quorate.Tx) {
		if got := fmt.Sprint(maps.Collect(index.Range(tx))); got != want || !index.Ready(tx) {
			f.Errorf("the index has %s (ready: %v), want %s", got, index.Ready(tx), want)
		}
	})
}

func TestEditor(t *testing.T) {
	accounts := quorate.NewTable[string, account]("accounts")
	mail, visits := quorate.NewUniqueIndex(accounts, "mail", byMail), quorate.NewCounters[int64]("visits")
	onEachRole(t, quorate.Define("bank", accounts, mail, visits, lease.Service), func(f fixture) {
		ctx, ann, bob := f.Context(), keyOf("accounts", `"ann"`), keyOf("accounts", `"bob"`)
		first := rows.Change{Row: []byte(`{"mail":"a","balance":0}`), Expires: "2040-01-01T00:00:00Z"}
		f.must(errorOf(f.editor().Put(ctx, "id", ann, first)))
		f.must(f.put(ann, `{"mail":"b","balance":2}`))
		f.must(errorOf(rows.New(f.cluster.Follower().Node(), nil).Put(ctx, "id", ann, first))) // a retry
		f.contains(f.get(ann), `"row":{"mail":"b","balance":2},"expires":"2040-01-01T00:00:00`)
		f.contains(f.put(bob, `{"mail":"b","balance":0}`), "unique index")
		f.contains(f.restore(`{"table":"accounts","key":"bob","row":{"mail":"b","balance":0}}`, true), `row "bob" of table "accounts": another row`)
		f.contains(f.put(bob, `{"balance":"x"}`), "not an integer")
		f.contains(f.put(bob, `{"ballance":1}`), "ballance")
		f.contains(f.put(ann, `null`), "is null")
		f.contains(f.put(keyOf("acounts", "1"), "{}"), "no table")
		f.contains(f.put(keyOf("\x00acl/user", `"root"`), "{}"), "no table")
		f.contains(f.put(keyOf("lease.numbers", `"token"`), "1"), "is internal")
		f.contains(errorOf(f.editor().Put(ctx, "", ann, rows.Change{Row: first.Row, Expires: "1999-01-01T00:00:00Z"})), "has passed")
		f.contains(errorOf(f.editor().Delete(ctx, "id", bob)), `there is no row "bob"`)
		f.must(f.put(keyOf("visits", "7"), "41"))
		f.update(func(tx *quorate.Tx) { accounts.Put(tx, "bob", account{"a", visits.Add(tx, 7, 1), "pin"}) })

		f.contains(f.get(bob), `"row":{"mail":"a","balance":42}`)
		f.contains(f.put(bob, `{"mail":"a","balance":42}`), "JSON does not show")
		deleted, err := f.editor().Delete(ctx, "", bob)
		f.must(err)
		wantIndex(f, mail, "map[ann:{b 2 }]")
		f.must(errorOf(f.editor().Restore(ctx, "", bytes.NewReader(deleted), rows.RestoreOptions{})))
		wantIndex(f, mail, "map[ann:{b 2 } bob:{a 42 pin}]")

		f.update(func(tx *quorate.Tx) {
			state, _ := bridge.StateOf(tx)
			state.Set([]byte("accounts\x00ann"), []byte("damaged"))
			state.Set([]byte("accounts\x00bob"), []byte("damaged"))
			state.Set([]byte("visits\x00?"), []byte("damaged"))
		})
		f.contains(f.get(ann), `"stored_row":"ZGFtYWdlZA==","note":"the row is not a`)
		f.must(errorOf(f.editor().Delete(ctx, "", keyOf("visits", `{"stored_key":"Pw=="}`))))
		f.must(errorOf(f.editor().Delete(ctx, "", bob)))
		f.must(f.put(ann, `{"mail":"a","balance":0}`))
		wantIndex(f, mail, "map[ann:{a 0 }]")
	})
}

func TestEditor_RightsAndAudit(t *testing.T) {
	onEachRole(t, quorate.Define("bank", quorate.NewCounters[int64]("visits")), func(f fixture) {
		users, key := auth.New(f.node().Node(), auth.Config{}), keyOf("visits", "7")
		for name, rules := range map[string]string{"app": "+@all -@admin ~*", "other": "+@all", "boss": "+@all ~*"} {
			f.must(errorOf(users.Command(f.Context(), strings.Fields("SETUSER "+name+" on "+rules)...)))
			ctx, e := auth.As(f.Context(), name), f.editor()
			for i, err := range []error{
				errorOf(e.Put(ctx, "", key, rows.Change{Row: []byte("1")})), errorOf(e.Get(ctx, key)),
				errorOf(e.Patch(ctx, "", key, rows.Change{Row: []byte("3"), Condition: rows.Condition{If: []byte("1")}})), errorOf(e.Delete(ctx, "", key)),
				errorOf(e.Restore(ctx, "", strings.NewReader(`{"table":"visits","key":7,"row":2}`), rows.RestoreOptions{Overwrite: true})),
			} {
				if name == "boss" && err != nil || name != "boss" && quorate.CodeOf(err) != quorate.CodeForbidden {
					f.Errorf("call %d of %s: %v", i, name, err)
				}
			}
		}
		trail, err := users.Command(f.Context(), "AUDIT")
		f.must(err)
		text, err := json.Marshal(trail)
		f.must(err)
		f.contains(regexp.MustCompile(`\w+ row 7`).FindAllString(string(text), -1), "[put row 7 patch row 7 delete row 7 restore row 7]")
	})
}

func TestRestore_ManyTransactions_AreOneAuditEvent(t *testing.T) {
	onEachRole(t, quorate.Define("bank", quorate.NewCounters[int64]("visits")), func(f fixture) {
		lines := func(count int) *bytes.Buffer {
			var text bytes.Buffer
			for key := range count {
				fmt.Fprintf(&text, `{"table":"visits","key":%d,"row":1}`+"\n", key)
			}
			return &text
		}
		f.must(errorOf(f.editor().Restore(f.Context(), "", lines(1300), rows.RestoreOptions{})))
		for range 2 { // its first transaction stores nothing, and the retry changes nothing
			f.must(errorOf(f.editor().Restore(f.Context(), "second", lines(2500), rows.RestoreOptions{})))
		}
		trail, err := auth.New(f.node().Node(), auth.Config{}).Command(f.Context(), "AUDIT")
		f.must(err)
		text, err := json.Marshal(trail)
		f.must(err)
		f.contains(regexp.MustCompile(`restore \w+ \d+|up to \d+`).FindAllString(string(text), -1), "[restore row 0 up to 300 restore row 1300 up to 500]")
	})
}

type seat struct {
	Hall   string
	Number int64
}

type wallet struct {
	Mail  string
	Cents int64
}

func toWallet(_ seat, a account) (wallet, error) {
	if a.Balance < 0 {
		return wallet{}, errors.New("a debt")
	}
	return wallet{a.Mail, 100 * a.Balance}, nil
}

// blockingRow returns the row that a failing job of the leader names first.
func (f fixture) blockingRow() rows.Key {
	f.Helper()
	time.Sleep(time.Second)
	status := f.cluster.Leader().Node().Status(f.Context())
	jobs := fmt.Sprint(status.Migrations, status.Jobs)
	match := regexp.MustCompile(`row (\S+) of table "(\w+)"`).FindStringSubmatch(jobs)
	if match == nil {
		f.Fatalf("no job names a row: %s", jobs)
	}
	return keyOf(match[2], match[1])
}

func seatTable() quorate.Table[seat, account] { return quorate.NewTable[seat, account]("accounts") }

// storeDebts stores four rows with a debt, and a sound row.
func (f fixture) storeDebts(table quorate.Table[seat, account], keyBytes int) {
	f.update(func(tx *quorate.Tx) {
		for i, hall := range []string{"a\n", "b" + strings.Repeat("<", keyBytes), "c\xff", "d"} {
			table.Put(tx, seat{hall, 1}, account{Mail: fmt.Sprint(i), Balance: -1})
		}
		table.Put(tx, seat{"e", 1}, account{Mail: "e", Balance: 5})
	})
}

// repairDebts repairs all rows of storeDebts but the last, with only what the status says.
func (f fixture) repairDebts() {
	key := f.blockingRow()
	f.contains(f.get(key), `"row":{"mail":"0","balance":-1}`)
	if f.put(key, `{"mail":"0","balance":-2}`) == nil || errorOf(f.patch(key, `{"balance":-2}`, "")) == nil {
		f.Fatal("a row that still fails was stored")
	}
	f.must(f.put(key, `{"mail":"a","balance":1}`))
	key = f.blockingRow()
	f.must(errorOf(f.patch(key, `{"balance":0}`, `{"balance":-1}`)))
	f.contains(f.get(key), `"row":{"mail":"1","balance":0}`)
	f.must(errorOf(f.editor().Delete(f.Context(), "", key)))
	f.must(errorOf(f.editor().Delete(f.Context(), "", f.blockingRow())))
}

func TestEditor_RowsThatBlockAMigration(t *testing.T) {
	old := seatTable()
	oldMail, oldOnly := quorate.NewUniqueIndex(old, "mail", byMail), quorate.NewIndex(old, "former", byMail)
	first := quorate.Define("bank", old, oldMail, oldOnly)
	for _, form := range []string{"Migrate", "Migrate with a row of the new type", "Move"} {
		table, last := quorate.TryMigrate(seatTable(), toWallet), `{"mail":"d","balance":4}`
		var declaration quorate.Part = table
		switch form {
		case "Move":
			table = quorate.NewTable[seat, wallet]("wallets")
			declaration = quorate.TryMove(seatTable(), table, func(key seat, a account) (seat, wallet, error) {
				w, err := toWallet(key, a)
				return key, w, err
			}, nil)
		case "Migrate with a row of the new type":
			last = `{"mail":"d","cents":400}`
		}
		mail := quorate.NewUniqueIndex(table, "mail", func(_ seat, w wallet) (string, bool) { return w.Mail, true })
		next := quorate.Define("bank", declaration, mail)
		t.Run(form, func(t *testing.T) {
			if form != "Migrate" {
				testkit.Long(t)
			}
			onEachRole(t, first, func(f fixture) {
				f.storeDebts(old, 2000)
				sound := keyOf("accounts", `{"hall":"e","number":1}`)
				exported := f.get(sound)
				f.deploy(next)
				f.repairDebts()
				f.contains(f.put(sound, `{"mail":"x","balance":0}`), "the rehearsal has failed")
				f.must(errorOf(f.editor().Delete(f.Context(), "", sound)))
				restoreSound := func() error {
					return errorOf(f.editor().Restore(f.Context(), "id", strings.NewReader(exported), rows.RestoreOptions{}))
				}
				f.contains(restoreSound(), "the rehearsal has failed")

				f.deploy(first)
				wantIndex(f, oldMail, "map[{a\n 1}:{a 1 } {d 1}:{3 -1 }]")
				wantIndex(f, oldOnly, "map[{a\n 1}:{a 1 } {d 1}:{3 -1 }]")

				f.deploy(next)
				f.must(f.put(f.blockingRow(), last))
				f.cluster.WaitMigrated()
				f.must(restoreSound())
				wantIndex(f, mail, "map[{a\n 1}:{a 100} {d 1}:{d 400} {e 1}:{e 500}]")
			})
		})
	}
}

func TestPut_OfAFailedRow_OmitsNoFieldThatTheNewVersionMayOmit(t *testing.T) {
	type tenant struct {
		Limit  int64
		Credit int64 `json:"credit,omitempty"`
	}
	old := quorate.NewTable[string, tenant]("tenants")
	next := quorate.Migrate(old, func(_ string, row tenant) tenant { return tenant{100 / row.Limit, row.Credit} })
	onEachRole(t, quorate.Define("fleet", old), func(f fixture) {
		f.update(func(tx *quorate.Tx) { old.Put(tx, "acme", tenant{Credit: 5000}) })
		f.deploy(quorate.Define("fleet", next))
		acme := keyOf("tenants", `"acme"`)
		f.failsWith(f.put(acme, `{"limit":4}`), quorate.CodeInvalid, `"row.credit" is missing`)
		f.must(f.put(acme, `{"limit":4,"credit":5000}`))
		f.cluster.WaitMigrated()
		f.contains(f.get(acme), `"row":{"limit":25,"credit":5000}`)
	})
}

func TestEditor_RowsThatBlockAnIndex(t *testing.T) {
	old, table := seatTable(), seatTable()
	mail := quorate.NewUniqueIndex(table, "mail", func(_ seat, a account) (string, bool) {
		if a.Balance < 0 {
			panic("a debt")
		}
		return a.Mail, true
	})
	onEachRole(t, quorate.Define("bank", old), func(f fixture) {
		f.storeDebts(old, 500)
		f.deploy(quorate.Define("bank", table, mail))
		f.contains(f.put(f.blockingRow(), `{"mail":"e","balance":0}`), "unique index")
		f.repairDebts()
		f.must(f.put(f.blockingRow(), `{"mail":"d","balance":0}`))
		time.Sleep(time.Second)
		wantIndex(f, mail, "map[{a\n 1}:{a 1 } {d 1}:{d 0 } {e 1}:{e 5 }]")
	})
}
