package queue_test

import (
	"testing"

	"github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/quoratetest"
)

func TestSchema(t *testing.T) { quoratetest.CheckSchema(t, queue.Service, "testdata/schema.json") }
