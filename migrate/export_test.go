package migrate

import "github.com/quorate/quorate/internal/sys/platform"

// On returns the configuration for another platform.
func (c Config) On(p platform.Platform) Config {
	c.platform = p
	return c
}
