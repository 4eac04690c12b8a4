package diskspace

import "github.com/quorate/quorate/internal/base/share"

const (
	// heldStates is how many times the size of the state on disk the log may grow while a member receives a snapshot. A
	// member can catch up only if clients write less than it receives, so its backlog stays below the size of the
	// snapshot. The factor allows for the compression of the state.
	heldStates = 4
	// heldBytesMin is twice the size at which the log is usually truncated.
	heldBytesMin = 256 << 20
	// heldShare is the part of the free space that a held log may take, one in so many bytes.
	heldShare = 4
)

// HeldBytesMax returns the size that the log may reach while a member holds it.
func (s *Monitor) HeldBytesMax() int64 {
	c := &s.config
	free := int64(unlimitedSpace)
	if disk, err := c.Platform.FS.GetDiskUsage(c.Dir); err == nil && disk.TotalBytes > 0 {
		free = int64(disk.AvailBytes) + s.config.WAL.Bytes()
	}
	retained := int64(0)
	if c.LogRetention > 0 {
		retained = s.RetainedBytesMax()
	}
	openable := int64(share.LogFiles())*c.Platform.SegmentBytes + heldBytesMin // each segment is an open file
	return min(heldBytes(c.Machine.DiskBytes(), retained, free), openable)
}

// heldBytes returns the limit of a held log, given the size of the state, the size of the log that may be retained
// anyway, and the space that would be free without the log.
func heldBytes(state, retained, free int64) int64 {
	return min(retained+max(heldBytesMin, heldStates*state), free/heldShare)
}

// LogBytesThatFit implements raftgroup.Config.LogBytesThatFit. Upkeep and deletions keep the log growing on a full disk, and
// other programs may have taken the space that was reserved for the log.
func (s *Monitor) LogBytesThatFit() int64 {
	own := s.own.Load()
	if own == nil || own.Total > 0 || own.Free < spaceStep { // a snapshot needs space for a flush
		return unlimitedSpace
	}
	return max((own.Free+s.config.WAL.Bytes())/heldShare, spaceStep)
}

// retainedShare is the part of the disk that the log may fill for watches, one in so many bytes of those that the
// state has left. So the log gives way as the disk fills.
const retainedShare = 10

// RetainedBytesMax returns how much of the log may be kept for Config.LogRetention.
func (s *Monitor) RetainedBytesMax() int64 {
	c := &s.config
	most := min(c.LogBytesMax, int64(share.LogFiles())*c.Platform.SegmentBytes)
	if disk, err := c.Platform.FS.GetDiskUsage(c.Dir); err == nil && disk.TotalBytes > 0 {
		most = min(most, int64(disk.AvailBytes/retainedShare)+s.config.WAL.Bytes()/retainedShare)
	}
	return most
}
