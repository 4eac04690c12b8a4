package node

import (
	"errors"
	"fmt"
	"os"
)

// CheckDir returns an error with which Start would refuse the data directory, as far as that shows without opening it:
// the path is no directory, or the node is new and has neither Join nor Alone. A node may be running in the directory.
func (c Config) CheckDir() error {
	c, err := c.withDefaults()
	if err != nil {
		return err
	}
	disk := c.platform.FS
	info, err := disk.Stat(c.Dir)
	switch {
	case errors.Is(err, os.ErrPermission): // the node may run as another user
		return nil
	case err == nil && !info.IsDir():
		return fmt.Errorf("the data directory %s is a file", c.Dir)
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return fmt.Errorf("the data directory cannot be used: %w", err)
	}
	if _, err := disk.Stat(disk.PathJoin(c.Dir, identityFile)); errors.Is(err, os.ErrNotExist) {
		return c.mayBootstrap()
	}
	return nil
}
