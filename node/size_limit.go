package node

import (
	"cmp"
	"fmt"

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
