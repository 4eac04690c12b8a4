//go:build long

package queue_test

import (
	"testing"
	"time"

	old "github.com/quorate/quorate/examples/guide/queue"
	"github.com/quorate/quorate/examples/guide/v2/queue"
	"github.com/quorate/quorate/quoratetest"
)

func TestUpgrade_UnderFaults(t *testing.T) {
	quoratetest.CheckLinearizable(t, queue.Service, model, random, quoratetest.UpgradeFrom(old.Service), quoratetest.For(time.Second))
}
