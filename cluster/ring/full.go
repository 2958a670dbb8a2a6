package ring

// Full reports whether the given node cannot accept a new session. A node is full if it has
// reached its load bound or its hard limit. A node that is not in the ring also counts as
// full. Place skips full nodes. If load is nil, only nodes that are not in the ring are
// full.
func (v *View) Full(node string, load Load) bool {
	if !Placeable(v.Node(node)) {
		return true
	}
	return v.newLoadChecker(load).classify(node) != notFull
}
