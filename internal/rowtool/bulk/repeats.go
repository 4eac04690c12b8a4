package bulk

import "encoding/binary"

// repeats finds the lines that have the same digest, among more than fit in memory. It divides the digests by their first byte, and
// then loads one bucket at a time: 100 million digests take 30 MB.
type repeats struct {
	spool *Spool
	// buckets has the entries that are not in the spool yet, and spilled the others.
	buckets [256][]byte
	spilled [256][]extent
}

// mention is a line that has a digest. ordinal is its position among the lines to apply, and number its Line.Number.
type mention struct{ ordinal, number int64 }

const (
	// entryBytes is the size of a digest and its mention.
	entryBytes = len(Digest{}) + 8 + 8
	// bucketBytesMax is the size at which a bucket goes to the spool. All buckets take 4 MiB.
	bucketBytesMax = 16 << 10
)

func (r *repeats) add(digest Digest, by mention) error {
	i := digest[0]
	r.buckets[i] = append(r.buckets[i], digest[:]...)
	r.buckets[i] = binary.LittleEndian.AppendUint64(r.buckets[i], uint64(by.ordinal))
	r.buckets[i] = binary.LittleEndian.AppendUint64(r.buckets[i], uint64(by.number))
	if len(r.buckets[i]) < bucketBytesMax {
		return nil
	}
	at, err := r.spool.add(r.buckets[i])
	r.buckets[i], r.spilled[i] = r.buckets[i][:0], append(r.spilled[i], at)
	return err
}

// each calls visit for each mention of a digest but the first, with the mention before it.
func (r *repeats) each(visit func(digest Digest, earlier, later mention) error) error {
	last := make(map[Digest]mention)
	scan := func(entries []byte) error {
		for ; len(entries) > 0; entries = entries[entryBytes:] {
			digest, numbers := Digest(entries), entries[len(Digest{}):]
			by := mention{int64(binary.LittleEndian.Uint64(numbers)), int64(binary.LittleEndian.Uint64(numbers[8:]))}
			if earlier, repeated := last[digest]; repeated {
				if err := visit(digest, earlier, by); err != nil {
					return err
				}
			}
			last[digest] = by
		}
		return nil
	}
	for i := range r.buckets {
		clear(last)
		for _, at := range r.spilled[i] {
			entries, err := r.spool.read(at)
			if err == nil {
				err = scan(entries)
			}
			if err != nil {
				return err
			}
		}
		if err := scan(r.buckets[i]); err != nil {
			return err
		}
	}
	return nil
}
