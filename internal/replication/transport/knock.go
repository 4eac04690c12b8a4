package transport

import "context"

// Knock does a handshake with a member on a new connection, and closes the connection. It tells the node at that
// address, whichever it is, that this cluster has a member there. Unlike a call, it never waits behind an earlier
// dial or a half-open connection.
func (t *Transport) Knock(ctx context.Context, to Member) error {
	conn, err := t.dial(ctx, to, Control)
	if err == nil {
		t.untrack(conn)
	}
	return err
}
