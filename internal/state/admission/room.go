package admission

// Room returns how many bytes entries may still add to the state before a disk counts as full.
func (g *Gate) Room() int64 {
	headroom := g.headroom.Load()
	return headroom.Total - max(g.Written()-headroom.Since, 0)
}
