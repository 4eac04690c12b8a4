package transport_test

import (
	"strings"
	"testing"

	"github.com/quorate/quorate/internal/replication/transport"
)

func TestParseIDs_RoundTrip(t *testing.T) {
	cluster, node := transport.NewClusterID(), transport.NewNodeID()
	if got, err := transport.ParseClusterID(cluster.String()); got != cluster || err != nil {
		t.Errorf("ParseClusterID(%s) = %s, %v", cluster, got, err)
	}
	if got, err := transport.ParseNodeID(string(node)); got != node || err != nil {
		t.Errorf("ParseNodeID(%s) = %s, %v", node, got, err)
	}
	if cluster.IsZero() || !(transport.ClusterID{}).IsZero() {
		t.Error("IsZero is wrong")
	}
	if cluster == transport.NewClusterID() || node == transport.NewNodeID() {
		t.Error("two new ids are equal")
	}
}

func TestParseIDs_Invalid(t *testing.T) {
	for _, text := range []string{"", "12", "n1", strings.Repeat("0", 16), strings.Repeat("A", 16), strings.Repeat("a", 17), strings.Repeat("g", 16)} {
		if got, err := transport.ParseNodeID(text); err == nil {
			t.Errorf("ParseNodeID(%q) = %q", text, got)
		}
	}
	for _, text := range []string{"", "12", strings.Repeat("0", 31), strings.Repeat("z", 32), strings.Repeat("0", 33)} {
		if got, err := transport.ParseClusterID(text); err == nil {
			t.Errorf("ParseClusterID(%q) = %s", text, got)
		}
	}
}

func TestTransport_Call_InvalidNodeID(t *testing.T) {
	w := newWorld()
	a, b := w.mustStart(t, "a"), w.mustStart(t, "b", echoes(transport.Calls))
	_, err := a.Call(t.Context(), transport.Member{ID: "n1", Addr: b.member.Addr}, transport.Calls, echo, nil)
	if sent(err) != "unsent" || !strings.Contains(err.Error(), "n1") {
		t.Errorf("Call = %v", err)
	}
}
