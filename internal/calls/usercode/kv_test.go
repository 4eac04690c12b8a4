package usercode_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/kv"
	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
)

// A large collection has many rows, so the call ends between two of them.
func TestTx_EndsInsideACollection_DoesNotPanic(t *testing.T) {
	args := func(line string) [][]byte { return bytes.Fields([]byte(line)) }
	for name, use := range map[string]func(*quorate.Tx) (quorate.Value, error){
		"Get": func(tx *quorate.Tx) (quorate.Value, error) { return kv.Get{Key: "list"}.Read(&tx.View) },
		"LRANGE": func(tx *quorate.Tx) (quorate.Value, error) {
			return redis.Read{Args: args("LRANGE list 0 -1")}.Read(&tx.View)
		},
		"LREM": redis.Write{Args: args("LREM list 0 absent")}.Apply,
		"XADD": redis.Write{Args: args("XADD stream * field value")}.Apply,
	} {
		synctest.Test(t, func(t *testing.T) {
			db, push := quoratetest.NewLocal(t, redis.Service), args("RPUSH list")
			for i := range 4000 {
				push = append(push, fmt.Append(nil, i))
			}
			wantCode(t, errorOf(quorate.Do(t.Context(), db, redis.Write{Args: push})), "")
			var racing sync.WaitGroup
			defer racing.Wait()
			for range 10 {
				err := db.Update(t.Context(), func(tx *quorate.Tx) error {
					begun := make(chan struct{})
					racing.Go(func() {
						defer func() {
							if p := recover(); p != nil {
								t.Errorf("%s would end the process: %v", name, p)
							}
						}()
						close(begun)
						for range 100 {
							_, _ = use(tx)
						}
					})
					<-begun
					return context.Canceled // so that late uses find nothing, as those of an operation do
				})
				if !errors.Is(err, context.Canceled) && !strings.Contains(err.Error(), "the call has ended") {
					t.Errorf("%s: %v", name, err)
				}
			}
		})
	}
}

func TestTx_EndsInsideASpan_CommitsNoHalf(t *testing.T) {
	eachTransaction(t, func(t *testing.T, c *cluster, run func() error) {
		c.apply = func(tx *quorate.Tx) error {
			half := make(chan struct{})
			go func() {
				bridge.Handle(&tx.View).BeginSpan()
				defer bridge.Handle(&tx.View).EndSpan()
				counts.Add(tx, "half", 1)
				close(half)
				c.hang()
				panic("a row is missing")
			}()
			<-half
			return nil
		}
		wantCode(t, run(), quorate.CodeFailed)
		if n := c.count("half"); n != 0 {
			t.Errorf("the counter is %d", n)
		}
	})
}
