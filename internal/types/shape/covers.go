package shape

// Covers reports whether a shape has every field of another that it can read, at no smaller width.
func Covers(wide, narrow *Type) bool {
	if wide.Kind == Struct || narrow.Kind == Struct {
		all, some := topFields(wide), topFields(narrow)
		for i, f := range some {
			if i >= len(all) || !Covers(all[i].Type, f.Type) {
				return false
			}
		}
		return true
	}
	return wide.Bits >= narrow.Bits && (narrow.Key == nil || Covers(wide.Key, narrow.Key)) && (narrow.Elem == nil || Covers(wide.Elem, narrow.Elem))
}
