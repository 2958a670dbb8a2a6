package placement

import "hawser/cluster/peer"

var _ Layer = (*peer.Layer)(nil)
