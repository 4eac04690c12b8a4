package client

import (
	"github.com/quorate/quorate"
	"github.com/quorate/quorate/internal/bridge"
)

// credentials is what a connection logs in with.
type credentials struct{ user, password string }

// credentials returns the credentials for a new connection.
func (c *Client) credentials() credentials {
	user, password := c.config.Login()
	return credentials{user, password}
}

// retryReplacedLogin makes calls retryable that were refused because their connection had logged in with a password
// that Config.Login has replaced since. The node closes that connection at its next frame.
func (c *Client) retryReplacedLogin(used credentials, replies []quorate.Reply) {
	if !isRevoked(replies[len(replies)-1].Err) || c.credentials() == used {
		return
	}
	for i, reply := range replies {
		if isRevoked(reply.Err) {
			replies[i] = quorate.Reply{Err: quorate.Errorf(quorate.CodeUnavailable, "the password of the connection has been replaced")}
		}
	}
}

// isRevoked compares the message too, because an operation may return the same code.
func isRevoked(err error) bool {
	return err != nil && quorate.CodeOf(err) == quorate.CodeUnauthenticated && !quorate.OutcomeUnknown(err) && err.Error() == bridge.ErrRevoked.Error()
}
