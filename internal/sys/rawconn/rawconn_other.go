//go:build !linux || !(amd64 || arm64) || race

package rawconn

import "net"

func wrap(tcp *net.TCPConn) net.Conn { return tcp }
