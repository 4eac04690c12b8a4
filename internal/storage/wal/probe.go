package wal

// Probe writes one block and syncs it, so that its caller can time the disk. It needs no space, and changes
// nothing: the block is the second copy of the vote, and a crash meanwhile leaves the first.
func (l *Log) Probe() error {
	if err := l.lock(l.voteMu); err != nil {
		return err
	}
	defer func() { <-l.voteMu }()
	if err := l.votes.writeCopy(l.votes.block, voteBlockBytes); err != nil {
		return l.fail(err)
	}
	return nil
}
