package client

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/core"
)

// A connection logs in once, when it is dialed, with the credentials that Config.Login returns at that moment. When a
// password is rotated, Config.Login begins to return the new password, and later the old password is removed from the
// cluster. The node then refuses all calls on the older connections as revoked, and closes such a connection at its next
// request. The caller should not notice that, because a new connection would succeed. So this file turns those refusals
// into errors that the client retries.
//
// Invariants:
//
//   - A refusal becomes retryable only if Config.Login now returns other credentials than the connection has used. So a
//     user who was really disabled gets the error, and is not retried until the deadline.
//   - Only a refusal with a known outcome is replaced. Such a call has not run, so it is safe to send it again.

// credentials is what a connection logs in with.
type credentials struct{ user, password string }

// credentials returns the credentials for a new connection.
func (c *Client) credentials() credentials {
	user, password := c.config.Login()
	return credentials{user, password}
}

// retryReplacedLogin replaces the refusals of a revoked login by retryable errors, if the credentials have changed since the
// connection logged in with used. replies are the replies to one request on that connection, in the order of its calls.
// There is at least one, and they are changed in place.
func (c *Client) retryReplacedLogin(used credentials, replies []quorate.Reply) {
	// A revoked login also refuses the later calls of the request, so the last reply tells whether there is such a refusal.
	if !isRevoked(replies[len(replies)-1].Err) {
		return
	}
	if isReplaced := c.credentials() != used; !isReplaced {
		return
	}
	for i, reply := range replies {
		if isRevoked(reply.Err) {
			replies[i] = quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "the password of the connection has been replaced")}
		}
	}
}

// isRevoked reports whether an error is a node's refusal of a login that is no longer valid, and the call has certainly not run.
func isRevoked(err error) bool {
	// The code alone would not do, because the service's own operations may return it.
	return quorate.CodeOf(err) == quorate.CodeUnauthenticated && core.ReasonRevoked.In(err) && !quorate.OutcomeUnknown(err)
}
