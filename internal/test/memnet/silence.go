package memnet

import "time"

// redialMin and redialMax bound the pause after which TCP repeats an unanswered request for a connection.
const redialMin, redialMax = time.Second, time.Minute

// Silence makes a host ignore dials of addresses without a listener, as most firewalls do, instead of refusing them.
// As in TCP, such a dial notices a new listener only at its next attempt.
func (n *Network) Silence(host string) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.silent[host] = true
}

func (n *Network) isSilent(host string) bool {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.silent[host]
}
