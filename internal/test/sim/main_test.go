package sim_test

import (
	"testing"

	_ "github.com/quorate/quorate/internal/test/sim/setting" // registers its features
	"github.com/quorate/quorate/internal/test/testkit"
)

func TestMain(m *testing.M) { testkit.Main(m) }
