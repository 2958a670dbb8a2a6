package ring

// Full reports whether a node cannot accept a new session because it has reached its load
// bound or hard limit, or is not in the ring. Place skips such nodes. If load is nil, only
// nodes that are not in the ring are full.
func (v *View) Full(node string, load Load) bool {
	if !Placeable(v.Node(node)) {
		return true
	}
	return v.newLoadChecker(load).classify(node) != notFull
}
