package quoratetest_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/quoratetest"
)

type (
	parcelV1 struct{ Name, ShipTo string }
	parcelV2 struct{ Name string }
	// parcelV3 has another field at the position of the removed one.
	parcelV3  struct{ Name, City string }
	labeledV1 struct{ parcelV1 }
	labeledV2 struct{ parcelV2 }
)

var parcelCalls = quorate.NewCounters[bool]("calls")

type shipParcel[R any] struct{}

func (shipParcel[R]) Apply(tx *quorate.Tx) (result R, _ error) {
	parcelCalls.Add(tx, true, 1)
	return result, nil
}

func parcelService[R any](more ...quorate.Part) *quorate.Service {
	return quorate.Define("parcels", append(more, parcelCalls, quorate.Write[shipParcel[R]]("SHIP", ""))...)
}

// checkRemoval tests the break from the result Old to New. T is the struct in New that has lost its field.
func checkRemoval[Old, New, T any](t *testing.T) {
	older, newer := parcelService[Old](), quorate.Define("parcels", parcelService[New](quorate.RemovedField[T]("ship_to")))
	path := filepath.Join(t.TempDir(), "schema.json")
	t.Setenv("QUORATETEST_SCHEMA", "update")
	quoratetest.CheckSchema(t, older, path)
	for _, undeclared := range []*quorate.Service{parcelService[New](), parcelService[New](quorate.RemovedField[T]("shipto"))} {
		failure := &failureRecorder{TB: t}
		if quoratetest.CheckSchema(failure, undeclared, path); !strings.Contains(failure.text, `]("ship_to") in Define`) {
			t.Errorf("an undeclared removal: %s", failure.text)
		}
	}
	quoratetest.CheckSchema(t, newer, path)
	t.Setenv("QUORATETEST_SCHEMA", "")
	quoratetest.CheckSchema(t, newer, path)

	synctest.Test(t, func(t *testing.T) {
		c := quoratetest.NewCluster(t, older, 3)
		oldNode := c.Follower()
		for _, n := range c.All() {
			if n != oldNode {
				c.Upgrade(n, newer)
			}
		}
		for c.Leader() == oldNode {
			c.Stop(oldNode)
			c.Leader()
			c.Start(oldNode)
		}
		_, err := quorate.Do(t.Context(), oldNode, shipParcel[Old]{})
		if quorate.CodeOf(err) != quorate.CodeInvalid || !strings.Contains(err.Error(), "ShipTo was removed: upgrade the caller") {
			t.Errorf("an old caller: %v", err)
		}
		if _, err := quorate.Do(t.Context(), c.Leader(), shipParcel[New]{}); err != nil {
			t.Errorf("a new caller: %v", err)
		}
		_ = c.View(t.Context(), func(view *quorate.View) error {
			if calls, _ := parcelCalls.Get(view, true); calls != 1 {
				t.Errorf("%d calls have taken effect", calls)
			}
			return nil
		})
	})
}

type failureRecorder struct {
	testing.TB
	text string
}

func (r *failureRecorder) Errorf(format string, args ...any) { r.text += fmt.Sprintf(format, args...) }

func TestRemovedField(t *testing.T) {
	t.Run("last", checkRemoval[parcelV1, parcelV2, parcelV2])
	t.Run("replaced", checkRemoval[parcelV1, parcelV3, parcelV3])
	t.Run("in a page", checkRemoval[quorate.Page[int, parcelV1], quorate.Page[int, parcelV2], parcelV2])
	t.Run("in a map of pointers", checkRemoval[map[string]*parcelV1, map[string]*parcelV2, parcelV2])
	t.Run("embedded", checkRemoval[labeledV1, labeledV2, parcelV2])
}

// A new caller must not take the removed field of an old executor for its own, renamed one.
func TestRemovedField_IsNotARename(t *testing.T) {
	older, newer := parcelService[parcelV1](), parcelService[parcelV3](quorate.RemovedField[parcelV3]("ship_to"))
	call, _ := newer.Call(shipParcel[parcelV3]{})
	if reply := quoratetest.NewLocal(t, older).Execute(t.Context(), []quorate.Call{call})[0]; quorate.CodeOf(reply.Err) != quorate.CodeInvalid {
		t.Errorf("got %+v, want a refusal", reply)
	}
}

func TestRemovedField_Mistakes(t *testing.T) {
	for _, part := range []quorate.Part{
		quorate.RemovedField[parcelV1]("ship_to"), quorate.RemovedField[parcelV2]("ship_to"), quorate.RemovedField[int]("x"), quorate.RemovedField[parcelV1](""),
	} {
		func() {
			defer func() {
				if p := fmt.Sprint(recover()); !strings.Contains(p, "quorate.RemovedField[") {
					t.Errorf("Define: %s", p)
				}
			}()
			parcelService[parcelV1](part)
		}()
	}
}
