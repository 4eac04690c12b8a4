//go:build !linux || race

package rawconn

import "net"

func wrap(tcp *net.TCPConn) net.Conn { return tcp }
