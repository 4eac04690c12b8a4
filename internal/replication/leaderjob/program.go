package leaderjob

import (
	"bytes"
	"context"
	"encoding/binary"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/quorate/quorate/internal/bridge"
	"github.com/quorate/quorate/internal/replication/transport"
	"github.com/quorate/quorate/internal/sys/platform"
)

// One process leads a whole term, and computes all index entries of that term. A node with the same program need not check them.
//
// The request of MethodProgram is empty. Its reply has two numbers of 8 bytes: the term that the node leads, or 0, and a hash of
// its program. The hash covers what the note of compared indexes has: see statemachine/trust.go.

// askProgramTimeout is how long a node waits for that reply.
const askProgramTimeout = time.Second

// programReply returns the reply of this node if it leads a term.
func (s *Set) programReply(term uint64) []byte {
	service := bridge.Service(s.leader.Service)
	program := binary.LittleEndian.AppendUint64(nil, platform.ProgramHash(service.ProgramVersion()))
	for _, id := range service.Info().Indexes {
		program = append(program, id.Table+"\x00"+id.Name+"\x00"...)
		program = binary.LittleEndian.AppendUint64(program, service.DeclarationOf(id))
	}
	return binary.LittleEndian.AppendUint64(binary.LittleEndian.AppendUint64(nil, term), xxhash.Sum64(program))
}

func serveProgram(port *transport.Transport, set func() (*Set, error)) {
	port.Handle(transport.Calls, transport.MethodProgram, func(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
		if s, err := set(); err != nil {
			reply(nil, err)
		} else {
			reply(s.programReply(s.Runner.term()), nil)
		}
	})
}

// leaderRunsThisProgram reports whether another node confirms that it leads a term with the program of this node. A leader that does
// not answer, or does not know the request, counts as another program.
func (s *Set) leaderRunsThisProgram(ctx context.Context, term uint64) bool {
	leader := s.leader.Group.Leader()
	if leader == (transport.Member{}) || leader.ID == s.leader.Self {
		return false
	}
	ctx, cancel := context.WithTimeout(ctx, askProgramTimeout)
	defer cancel()
	reply, err := s.leader.Port.Call(ctx, leader, transport.Calls, transport.MethodProgram, nil)
	return err == nil && bytes.Equal(reply, s.programReply(term))
}
