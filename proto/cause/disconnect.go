package cause

// IsDisconnect reports whether a connection that ended in this way counts toward the disconnect
// rate, which means that hawser, its machine or a deploy ended it. A move counts only if the node
// had to close the connection because the client did not move.
func (c Code) IsDisconnect(end End) bool {
	switch c {
	case Internal, Shutdown, Overload, NodeLost, MissedPublications:
		return true
	case Moved:
		return end == EndNode
	}
	return false
}
