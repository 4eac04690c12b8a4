package dial

import "testing"

// Avoid can remove the last address of a name between the two steps of another dial.
func TestConnectAny_WithoutAnAddress_Fails(t *testing.T) {
	var d Dialer
	defer d.Close()
	if conn, err := d.connectAny(t.Context(), &name{host: "db"}, "1", nil); err == nil {
		t.Errorf("the connection is %v, without an error", conn)
	}
}
