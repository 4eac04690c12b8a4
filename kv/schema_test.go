//go:build long

package kv_test

import (
	"testing"

	"github.com/quorate/quorate/kv/redis"
	"github.com/quorate/quorate/quoratetest"
)

// The service of the program is this one with the operations of package redis.
func TestSchema(t *testing.T) { quoratetest.CheckSchema(t, redis.Service, "testdata/schema.json") }
