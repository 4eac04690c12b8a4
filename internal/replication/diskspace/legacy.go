package diskspace

import (
	"context"
	"encoding/binary"
	"errors"

	"github.com/quorate/quorate/internal/replication/transport"
)

// Legacy(v0.2.0): this file exchanges the free space with members of that release.

// headroomBytes is the length of the reply to MethodHeadroom, which release v0.2.0 has instead of MethodSpace:
// Total as i64, little-endian, a byte that is 1 if Reclaiming is set, and Reserve as i64.
const headroomBytes = 8 + 1 + 8

// serveHeadroom answers a leader of release v0.2.0. That leader waits for each voter, so none stands aside.
func (r spaceServer) serveHeadroom(_ context.Context, _ transport.Member, _ []byte, reply func([]byte, error)) {
	r.reportSpace(&spaceTerms{Needed: true}, reply, func(report spaceReport) ([]byte, error) {
		answer := append(binary.LittleEndian.AppendUint64(nil, uint64(report.Total)), 0)
		if report.Reclaiming {
			answer[8] = 1
		}
		return binary.LittleEndian.AppendUint64(answer, uint64(report.Reserve)), nil
	})
}

// askLegacy asks a member of release v0.2.0.
func (s *survey) askLegacy(ctx context.Context, member transport.Member) (memberSpace, error) {
	m := memberSpace{Member: member}
	answer, err := s.port.Call(ctx, member, transport.Control, transport.MethodHeadroom, nil)
	if err != nil || len(answer) != headroomBytes {
		return m, errors.Join(errors.New("no headroom in the reply"), err)
	}
	m.legacy, m.Total, m.Reclaiming, m.Reserve = true, int64(binary.LittleEndian.Uint64(answer)), answer[8] == 1, int64(binary.LittleEndian.Uint64(answer[9:]))
	m.State = unlimitedSpace // it is not known, and taken to be no smaller than the leader's
	return m, nil
}
