package ring

// Percent returns a node's weight for a load balancer: its number of points as a percentage
// of the highest number of points of any node. The result is at least 1 for a node that has
// any points.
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
