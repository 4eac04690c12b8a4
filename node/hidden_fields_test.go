package node_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/calls/callreply"
	"github.com/quorate/quorate/internal/calls/entry"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/node"
	"github.com/quorate/quorate/quoratetest"
	"github.com/quorate/quorate/values"
)

const theSecret = "s3cret"

type (
	vaultKey struct {
		Secret string `json:"-" quorate:"store"`
		Label  string
	}
	vaultRow struct {
		Hash   string `json:"-" quorate:"store"`
		Name   string
		Main   *vaultKey
		ByName map[string][]vaultKey
	}
	// The operations below return the row "ann": as it is, as a Value, and as the data of an error.
	vaultPut   struct{ Note string }
	vaultGet   struct{}
	vaultValue struct{ Note string }
	vaultFail  struct{ Note string }
	// vaultCheck returns whether service code gets the hidden fields.
	vaultCheck struct{}
)

func vaultRowWith(secret string) vaultRow {
	return vaultRow{secret, "ann", &vaultKey{secret, "main"}, map[string][]vaultKey{"old": {{secret, "first"}}}}
}

var (
	vaultRows    = quorate.NewTable[string, vaultRow]("vault")
	vaultService = quorate.Define("vault", vaultRows, quorate.Watch(vaultRows, "WATCH", ""), quorate.Write[vaultPut]("PUT", ""),
		quorate.Read[vaultGet]("GET", ""), quorate.Read[vaultValue]("VALUE", ""), quorate.Write[vaultFail]("FAIL", ""), quorate.Read[vaultCheck]("CHECK", ""))
	errVault = quorate.Errorf(quorate.CodeConflict, "the vault is locked")
)

func (vaultPut) Apply(tx *quorate.Tx) (vaultRow, error) {
	vaultRows.Put(tx, "ann", vaultRowWith(theSecret))
	return quorate.AskIn(tx, vaultGet{})
}

func (vaultGet) Read(view *quorate.View) (vaultRow, error) {
	row, _ := vaultRows.Get(view, "ann")
	return row, nil
}

func (vaultValue) Read(*quorate.View) (quorate.Value, error) {
	return values.Of(vaultRowWith(theSecret))
}

func (vaultFail) Apply(*quorate.Tx) (bool, error) {
	return false, errVault.With(vaultRowWith(theSecret))
}

func (vaultCheck) Read(view *quorate.View) (bool, error) {
	row, err := quorate.AskIn(view, vaultGet{})
	return reflect.DeepEqual(row, vaultRowWith(theSecret)), err
}

// tapped is an Executor as a client sees it. It fails the test if a reply, as a server would send it, has the secret.
type tapped struct {
	quorate.Executor
	t *testing.T
}

func (e tapped) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	for i := range calls {
		raw := bridge.Raw(&calls[i])
		raw.Remote, raw.OwnRows = true, false
	}
	replies := e.Executor.Execute(ctx, calls)
	for i := range replies {
		replies[i] = callreply.ForClient(replies[i])
		if wire := entry.AppendReply(nil, replies[i]); bytes.Contains(wire, []byte(theSecret)) {
			e.t.Errorf("the reply to %s is %q", calls[i].Name, wire)
		}
	}
	return replies
}

// inRequest is an Executor as the handler of a request sees it, whose calls have the address of its client.
type inRequest struct{ quorate.Executor }

func (e inRequest) Execute(ctx context.Context, calls []quorate.Call) []quorate.Reply {
	for i := range calls {
		bridge.Raw(&calls[i]).Address = "192.0.2.1"
	}
	return e.Executor.Execute(ctx, calls)
}

// firstChanges returns the first changes of a table after a revision that have rows.
func firstChanges[V any](t *testing.T, on quorate.Executor, table quorate.Table[string, V], after uint64) ([]quorate.Change[string, V], error) {
	for changes, err := range table.Watch(t.Context(), on, after) {
		if err != nil || len(changes.Rows) > 0 {
			return changes.Rows, err
		}
	}
	return nil, nil
}

// checkVault checks that each call through an Executor has the given secret in its hidden fields.
func checkVault(t *testing.T, on quorate.Executor, secret string) {
	t.Helper()
	ctx := t.Context()
	check := func(what string, got vaultRow, err error) {
		t.Helper()
		if err != nil || !reflect.DeepEqual(got, vaultRowWith(secret)) {
			t.Errorf("%s: %+v, %v", what, got, err)
		}
	}
	row, err := quorate.Do(ctx, on, vaultPut{}, quorate.Once("cached"))
	check("a command", row, err)
	var revision uint64
	row, err = quorate.Ask(ctx, on, vaultGet{}, quorate.RevisionInto(&revision))
	check("a query", row, err)
	into := func(what string, v quorate.Value) {
		t.Helper()
		var row vaultRow
		err := v.Into(&row)
		check(what, row, err)
	}
	value, _ := quorate.Ask(ctx, on, vaultValue{})
	into("a Value", value)
	_, err = quorate.Do(ctx, on, vaultFail{})
	if e, ok := errors.AsType[*quorate.Error](err); !ok || !errors.Is(err, errVault) {
		t.Errorf("the error is %v", err)
	} else {
		into("an error", e.Value)
	}
	ran, err := kv.Txn{Then: []any{vaultPut{}, vaultValue{}, vaultFail{}}, Each: true}.Do(ctx, on)
	if err != nil {
		t.Fatal(err)
	}
	into("a transaction", ran.Results[0].Value)
	into("an error in a transaction", ran.Results[2].Err.(*quorate.Error).Value)
	for _, after := range []uint64{0, revision} {
		if changes, err := firstChanges(t, on, vaultRows, after); err != nil {
			t.Error(err)
		} else {
			check(fmt.Sprint("a watch after ", after), *changes[0].Row, nil)
		}
	}
	if sees, err := quorate.Ask(ctx, on, vaultCheck{}); !sees {
		t.Errorf("service code does not get the hidden fields: %v", err)
	}
}

func TestHiddenField_ReachesTheProcessOfANode_AndNoClient(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := purseCluster{censusCluster: startCensus(t, vaultService, vaultService, vaultService)}
		defer c.close()
		local := quoratetest.NewLocal(t, vaultService)
		for _, on := range []quorate.DB{c.nodes[0], c.nodes[1], c.nodes[2], local, local.Follower()} {
			checkVault(t, on, theSecret)
			checkVault(t, inRequest{on}, theSecret)
			checkVault(t, tapped{on, t}, "")
			c.must(on.Update(t.Context(), func(*quorate.Tx) error {
				row, err := quorate.Ask(t.Context(), on, vaultGet{})
				if !reflect.DeepEqual(row, vaultRowWith(theSecret)) {
					t.Errorf("inside a transaction, Ask returns %+v", row)
				}
				return err
			}))
		}
	})
}

func TestHiddenField_SurvivesBackupsAndExports(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := purseCluster{censusCluster: startCensus(t, vaultService)}
		defer c.close()
		_, err := quorate.Do(t.Context(), c.nodes[0], vaultPut{})
		c.must(err)
		backup := c.mustBackup(0)
		for _, from := range []string{string(backup), exportRows(t, vaultService, backup)} {
			c.restore(vaultService, from)
			if kept, err := quorate.Ask(t.Context(), c.nodes[0], vaultCheck{}); !kept {
				t.Errorf("the hidden fields are lost: %v", err)
			}
		}
	})
}

// restore replaces the only node by one that is restored from a backup or from exported rows.
func (c purseCluster) restore(service *quorate.Service, from string) {
	c.t.Helper()
	c.stop(0)
	c.disks[0] = vfs.NewMem()
	_, err := node.Restore(service, c.config(0), strings.NewReader(from))
	c.must(err)
	c.must(c.open(0, service))
}

// vaultStripped has the result of vaultPut as release v0.7.0 has cached it.
type vaultStripped struct{ Note string }

func (vaultStripped) Apply(*quorate.Tx) (quorate.Value, error) {
	exact, _ := values.Of(vaultRowWith(theSecret))
	return exact.Shown()
}

func TestHiddenField_ThatACachedReplyLacks_IsNoSilentZero(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		c := purseCluster{censusCluster: startCensus(t, quorate.Define("vault", vaultRows, quorate.Write[vaultStripped]("PUT", "")))}
		defer c.close()
		_, err := quorate.Do(t.Context(), c.nodes[0], vaultStripped{}, quorate.Once("cached"))
		c.must(err)
		c.replace(0, vaultService)
		_, err = quorate.Do(t.Context(), c.nodes[0], vaultPut{}, quorate.Once("cached"))
		if mustSay(t, err, "has not kept the hidden fields"); !quorate.OutcomeUnknown(err) {
			t.Errorf("the call counts as not applied: %v", err)
		}
		if row, err := quorate.Do(t.Context(), tapped{c.nodes[0], t}, vaultPut{}, quorate.Once("cached")); row.Name != "ann" {
			t.Errorf("a client gets %+v, %v", row, err)
		}
	})
}

type (
	badgeV1 struct {
		Name string
		Hash string `json:"-" quorate:"store"`
	}
	badgeV2 struct {
		Name    string
		HasHash bool
	}
	// badgeSecret returns a badgeV1, and badgeName is that operation in a release without the hidden field.
	badgeSecret struct{}
	badgeName   struct{}
)

func (badgeSecret) Apply(*quorate.Tx) (badgeV1, error) { return badgeV1{"ann", theSecret}, nil }
func (badgeName) Apply(*quorate.Tx) (struct{ Name string }, error) {
	panic("this release does not lead")
}

// The release of a follower lacks the hidden field, so only the leader and the record can tell that it is one.
func TestHiddenField_ThatANodeDoesNotKnow(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		long, short := quorate.NewTable[string, badgeV1]("badges"), quorate.NewTable[string, struct{ Name string }]("badges")
		newer := quorate.Define("badges", long, quorate.Write[badgeSecret]("SECRET", ""))
		c := purseCluster{censusCluster: startCensus(t, newer, newer, quorate.Define("badges", short, quorate.Write[badgeName]("SECRET", "")))}
		defer c.close()
		c.must(c.nodes[0].MakeLeader(t.Context(), addr(0)))
		c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { long.Put(tx, "ann", badgeV1{"ann", theSecret}); return nil }))
		if got, err := quorate.Do(t.Context(), tapped{c.nodes[2], t}, badgeName{}); got.Name != "ann" {
			t.Errorf("the result is %+v: %v", got, err)
		}
		if changes, err := firstChanges(t, tapped{c.nodes[2], t}, short, 0); err != nil || changes[0].Row.Name != "ann" {
			t.Errorf("the changes are %+v: %v", changes, err)
		}
	})
}

// The function of a migration reads a hidden field, so it must run before the field is cleared.
func TestHiddenField_InTheLogFromBeforeAMigration(t *testing.T) {
	inBubble(t, func(t *testing.T) {
		old := quorate.NewTable[string, badgeV1]("badges")
		c := purseCluster{censusCluster: startCensus(t, quorate.Define("badges", old))}
		defer c.close()
		var after uint64
		for _, name := range []string{"first", "ann"} {
			c.must(c.nodes[0].View(t.Context(), func(view *quorate.View) error { after = view.Revision(); return nil }))
			c.must(c.nodes[0].Update(t.Context(), func(tx *quorate.Tx) error { old.Put(tx, name, badgeV1{name, theSecret}); return nil }))
		}
		migrated := quorate.Migrate(old, func(_ string, b badgeV1) badgeV2 { return badgeV2{b.Name, b.Hash != ""} })
		for _, table := range []quorate.Table[string, badgeV2]{migrated, quorate.NewTable[string, badgeV2]("badges").AtVersion(2)} {
			c.replace(0, quorate.Define("badges", table))
			c.awaitMigrated(0)
			if changes, err := firstChanges(t, tapped{c.nodes[0], t}, table, after); err != nil || *changes[0].Row != (badgeV2{"ann", true}) {
				t.Errorf("the changes are %+v: %v", changes, err)
			}
		}
	})
}

func TestHiddenField_InAKey_IsNeitherWatchedByClientsNorPaged(t *testing.T) {
	table := quorate.NewTable[vaultKey, bool]("keys")
	local := quoratetest.NewLocal(t, quorate.Define("keys", table))
	for _, err := range table.Watch(t.Context(), tapped{local, t}, 0) {
		if !strings.Contains(fmt.Sprint(err), "hidden fields of its key") {
			t.Errorf("the watch yields %v", err)
		}
		break
	}
	err := local.View(t.Context(), func(view *quorate.View) error {
		_, err := quorate.PageOf(view, table.Range, "", 1)
		return err
	})
	if !strings.Contains(fmt.Sprint(err), "hidden fields of the key") {
		t.Errorf("a page: %v", err)
	}
}
