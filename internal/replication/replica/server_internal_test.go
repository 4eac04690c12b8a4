package replica

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/test/memnet"
)

// A node serves every method even while it starts or stops. The numbers never change.
func TestReplica_Serve_BeforeStartAndAfterStop(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		network, cluster := memnet.New(), transport.NewClusterID()
		open := func(host string) (*transport.Transport, transport.Member) {
			self := transport.Member{ID: transport.NewNodeID(), Addr: host + ":1"}
			listener, err := network.Listen(self.Addr)
			if err != nil {
				t.Fatal(err)
			}
			identify := func() (transport.ClusterID, transport.Member) { return cluster, self }
			return transport.New(transport.Config{Listener: listener, Dial: network.Host(host).Dial, Self: identify}), self
		}
		r, cancel := openReplica(t)
		port, member := open("replica")
		r.Serve(port)
		port.Start()
		other, _ := open("other")
		other.Start()

		isServed := func(class transport.Class, method transport.Method) bool {
			_, err := other.Call(t.Context(), member, class, method, nil)
			remote, answered := errors.AsType[*transport.RemoteError](err)
			if err != nil && !answered {
				t.Errorf("method %d: %v", method, err)
			}
			return !answered || !strings.Contains(remote.Text, "is not served")
		}
		check := func(when string) {
			for class, methods := range map[transport.Class][]transport.Method{
				transport.Calls:   {21, 22, 36, 40, 56, 57, 58},
				transport.Control: {27, 29, 31, 54},
			} {
				for _, method := range methods {
					if !isServed(class, method) {
						t.Errorf("%s, method %d is not served", when, method)
					}
				}
				for _, reserved := range []transport.Method{11, 13, 18} {
					if isServed(class, reserved) {
						t.Errorf("%s, the reserved method %d is served", when, reserved)
					}
				}
			}
		}
		check("before Start")
		cancel()
		r.Stop(t.Context())
		check("after Stop")
		if err := errors.Join(other.Close(), port.Close(), r.Close()); err != nil {
			t.Error(err)
		}
	})
}
