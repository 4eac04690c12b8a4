package respapi

import (
	"context"
	"encoding/json"
	"fmt"

	"github.com/quorate/quorate/internal/text/glob"
)

// Clients and their subscriptions are no part of the replicated state: each server knows only its own. But a library takes
// the reply to PUBSUB or CLIENT LIST for that of the whole cluster. Socket.IO, for example, stops waiting for its other servers
// at the number of subscribers. So the server that has the command puts a question to all servers, and joins their answers.
//
// Invariants:
//
//   - A reply covers every member, or is an error. The one exception is PUBLISH, whose message must be sent while a member is down.
//   - The asking server checks the rights of its client. The other servers answer whatever a member asks.
//
// Questions and answers travel as JSON, and may gain fields. Names are bytes there, because they need not be UTF-8.

// topic is what a question is about.
type topic string

const (
	aboutSubscribers topic = "subscribers" // Counts has the subscribers of each of the Channels
	aboutReceivers   topic = "receivers"   // the same, with the subscribers of matching patterns
	aboutNames       topic = "names"       // Texts has the names of a Kind that match the Pattern
	aboutClients     topic = "clients"     // Texts has the lines of the Clients
	aboutKill        topic = "kill"        // closes the Clients; Counts has their number
	aboutServers     topic = "servers"     // Counts has the number of servers
	aboutCounted     topic = "counted"     // reports that a primary has answered the Command; the answer is empty
)

// question is what a server asks the other servers.
type question struct {
	Topic    topic            `json:"topic"`
	Channels []askedChannel   `json:"channels,omitzero"`
	Kind     subscriptionKind `json:"kind,omitzero"`
	// Pattern is nil for all names.
	Pattern []byte       `json:"pattern,omitzero"`
	Clients clientFilter `json:"clients,omitzero"`
	// Command is a commandHash: see census_replicas.go.
	Command uint64 `json:"command,omitzero"`
}

type askedChannel struct {
	Kind subscriptionKind `json:"kind,omitzero"`
	Name []byte           `json:"name"`
}

// answer is the answer of one server, or of several servers together.
type answer struct {
	Counts []int    `json:"counts,omitzero"`
	Texts  [][]byte `json:"texts,omitzero"`
}

// add adds the encoded answers of other servers. a must have all its Counts.
func (a *answer) add(encoded []json.RawMessage) error {
	for _, one := range encoded {
		var other answer
		if err := json.Unmarshal(one, &other); err != nil || len(other.Counts) != len(a.Counts) {
			return fmt.Errorf("a member has sent the invalid answer %.64q", one)
		}
		for i, count := range other.Counts {
			a.Counts[i] += count
		}
		a.Texts = append(a.Texts, other.Texts...)
	}
	return nil
}

// answerOther answers the question of another server.
func (s *Server) answerOther(ctx context.Context, encoded json.RawMessage) (json.RawMessage, error) {
	var q question
	if err := json.Unmarshal(encoded, &q); err != nil {
		return nil, err
	}
	if q.Topic == aboutCounted {
		s.primaryCommands.note(q.Command)
	}
	ctx, cancel := context.WithTimeout(ctx, s.config.Timeout)
	defer cancel()
	own, err := s.answer(ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(own)
}

// answer answers a question for the clients of this server. Patterns can be slow, so it gives up when ctx ends.
func (s *Server) answer(ctx context.Context, q question) (a answer, err error) {
	switch q.Topic {
	case aboutSubscribers:
		for _, channel := range q.Channels {
			a.Counts = append(a.Counts, s.pubsub.subscribers(subscription{channel.Kind, string(channel.Name)}))
		}
	case aboutReceivers:
		a.Counts = make([]int, len(q.Channels))
		for i := 0; i < len(q.Channels) && ctx.Err() == nil; i++ {
			a.Counts[i] = s.pubsub.receivers(q.Channels[i].Kind, string(q.Channels[i].Name))
		}
	case aboutNames:
		for _, name := range s.pubsub.names(q.Kind) {
			if ctx.Err() == nil && (q.Pattern == nil || glob.Match(q.Pattern, []byte(name))) {
				a.Texts = append(a.Texts, []byte(name))
			}
		}
	case aboutClients:
		a.Texts = s.clientLines(q.Clients)
	case aboutKill:
		return answer{Counts: []int{s.kill(ctx, nil, q.Clients)}}, nil
	case aboutServers:
		a.Counts = []int{1}
	case aboutCounted: // only the other servers note it, in answerOther
	default:
		return a, fmt.Errorf("its release does not know the question %.32q", q.Topic)
	}
	return a, ctx.Err()
}

// askOthers adds the answers of all other servers to the answer of this server. After an error, it has added those that have arrived.
func (s *Server) askOthers(ctx context.Context, q question, own *answer) error {
	if s.census == nil {
		return nil
	}
	encoded, _ := json.Marshal(q) // it has only plain types
	answers, err := s.census.Ask(ctx, encoded)
	if invalid := own.add(answers); invalid != nil {
		return invalid
	}
	return err
}

// askCluster returns the answer of all servers. After an error, the answer is incomplete.
func (c *conn) askCluster(q question) (all answer, err error) {
	ctx, cancel := context.WithTimeout(c.server.base, c.server.config.Timeout)
	defer cancel()
	c.out.whileExecuting(func() { all, err = c.server.askAll(ctx, q) })
	if err != nil {
		return all, errorf("the reply must cover the clients of all nodes, but %v", err)
	}
	return all, nil
}

// listsMax bounds the questions for lists that a server asks concurrently. Each member may answer with megabytes.
const listsMax = 2

// askAll asks this server and all others.
func (s *Server) askAll(ctx context.Context, q question) (answer, error) {
	if q.Topic == aboutNames || q.Topic == aboutClients {
		select {
		case s.lists <- struct{}{}:
			defer func() { <-s.lists }()
		case <-ctx.Done():
			return answer{}, fmt.Errorf("this node is still waiting for %d earlier lists: try again", listsMax)
		}
	}
	all, err := s.answer(ctx, q)
	if err != nil {
		return all, fmt.Errorf("this node cannot answer: %w", err)
	}
	err = s.askOthers(ctx, q, &all)
	return all, err
}

// countReceivers begins to count the receivers of the messages that calls publish, while the calls run. The caller must pass
// finish to awaitCount. It sets pendingCall.receivers, and is nil if no call publishes.
func (s *Server) countReceivers(calls []pendingCall) (finish func()) {
	q := question{Topic: aboutReceivers}
	var positions map[*pendingCall]int // in q.Channels
	var asked map[subscription]int
	for i := range calls {
		one := &calls[i]
		if one.cmd == nil || one.cmd.publishes == nil || one.refused != nil || one.muted || len(one.args) == 0 || len(one.args[0]) > ChannelBytesMax {
			continue
		}
		if asked == nil {
			positions, asked = make(map[*pendingCall]int), make(map[subscription]int)
		}
		to := subscription{*one.cmd.publishes, string(one.args[0])}
		if _, seen := asked[to]; !seen {
			asked[to] = len(q.Channels)
			q.Channels = append(q.Channels, askedChannel{to.kind, one.args[0]})
		}
		positions[one] = asked[to]
	}
	if positions == nil {
		return nil
	}
	counted := make(chan []int, 1)
	go func(q question) { counted <- s.receivers(q) }(q)
	return func() {
		counts := <-counted
		for one, position := range positions {
			one.receivers = counts[position]
		}
	}
}

// awaitCount ends what countReceivers has begun.
func (c *conn) awaitCount(finish func()) {
	if finish != nil {
		c.out.whileExecuting(finish)
	}
}

// receivers returns the Counts of this server and of the servers that answer in time.
func (s *Server) receivers(q question) []int {
	all, _ := s.answer(s.base, q) // it fails only if the server closes its connections
	if s.census != nil {
		encoded, _ := json.Marshal(q)                        // it has only plain types
		_ = all.add(s.census.AskResponsive(s.base, encoded)) // the messages are sent in any case
	}
	return all.Counts
}
