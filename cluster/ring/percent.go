package ring

// Percent returns the weight that a load balancer should give to a node. The weight is the
// node's point count as a percentage of the highest point count in the ring. The result is
// at least 1 for a node that has any points.
func (r *Ring) Percent(id string) int {
	points, most := r.Points(id), 0
	for _, other := range r.Nodes() {
		most = max(most, r.Points(other))
	}
	if points == 0 {
		return 0
	}
	return max(1, (100*points+most/2)/most)
}
