package node

import (
	"errors"
	"net"
	"slices"
	"strconv"
)

const (
	// membersMax bounds the members of a cluster: nine voters survive the loss of four, and each
	// more makes every write slower.
	membersMax = 9
	// joinMax bounds Config.Join. A list may name members that were replaced long ago.
	joinMax = 32
)

// hasOthers reports whether Join has the address of another node.
func (c Config) hasOthers() bool {
	return slices.ContainsFunc(c.Join, func(addr string) bool { return addr != c.Advertise && addr != c.Peer })
}

// checkAddress returns an error for an address that other nodes could not dial.
func checkAddress(addr string) error {
	host, port, err := net.SplitHostPort(addr)
	if err != nil {
		return err
	}
	if ip := net.ParseIP(host); host == "" || ip != nil && ip.IsUnspecified() {
		return errors.New("specify the host at which the other nodes reach this node")
	}
	if n, err := strconv.ParseUint(port, 10, 16); err != nil || n == 0 {
		return errors.New("name a port from 1 to 65535")
	}
	return nil
}
