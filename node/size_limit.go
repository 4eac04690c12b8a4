package node

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/base/share"
	"github.com/quorate/quorate/internal/bridge"
)

// sized returns the service as this node runs it, or an error if its size limit does not fit the configuration.
func (c Config) sized(service *quorate.Service) (*quorate.Service, error) {
	if err := cmp.Or(c.checkSizeLimit(c.ArgsBytesMax), c.checkSizeLimit(service.SizeLimit())); err != nil {
		return nil, err
	}
	return bridge.WithSizeLimit(service, c.ArgsBytesMax), nil
}

// checkSizeLimit refuses a limit whose calls the API servers would always refuse for lack of memory.
func (c Config) checkSizeLimit(limit int) error {
	switch needed := share.BudgetMin / quorate.ArgsBytesMax * int64(limit); {
	case limit == 0 || limit == quorate.ArgsBytesMax:
	case limit < quorate.ArgsBytesMax || limit > quorate.SizeLimitMax:
		return fmt.Errorf("--size-limit (Config.ArgsBytesMax) is %d bytes, and must be from 1 MiB to 8 MiB", limit)
	case int64(c.platform.Memory) < needed:
		return fmt.Errorf("a size limit of %d bytes needs a memory budget of %d bytes, and the node has %d: raise Config.MemoryBytes or GOMEMLIMIT, or lower the size limit",
			limit, needed, c.platform.Memory)
	}
	return nil
}

// lowerSizeLimit is the rule of concernRules for a member whose size limit is below the limit of another member.
func lowerSizeLimit(s *Status, m *Member) []Concern {
	highest := slices.MaxFunc(s.Members, func(a, b Member) int { return cmp.Compare(a.SizeLimit, b.SizeLimit) })
	if m.SizeLimit == 0 || m.SizeLimit == highest.SizeLimit {
		return nil
	}
	return []Concern{{
		Cause: fmt.Sprintf("%s has a size limit of %d bytes, and %s of %d: larger calls, and changes to larger rows, fail through %[1]s or while it leads",
			m.Name, m.SizeLimit, highest.Name, highest.SizeLimit),
		Next: fmt.Sprintf("Restart it with --size-limit %d (Config.ArgsBytesMax), or give all members another common limit.", highest.SizeLimit),
	}}
}
