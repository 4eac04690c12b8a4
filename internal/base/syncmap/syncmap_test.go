package syncmap_test

import (
	"sync"
	"testing"

	"github.com/quorate/quorate/internal/base/syncmap"
)

func TestMap_FirstUsersShareOneMap(t *testing.T) {
	for range 100 {
		var m syncmap.Map
		var users sync.WaitGroup
		for key := range 4 {
			users.Go(func() { m.Store(key, key) })
		}
		users.Wait()
		for key := range 4 {
			if value, _ := m.Load(key); value != key {
				t.Fatalf("the key %d has %v", key, value)
			}
		}
	}
}
