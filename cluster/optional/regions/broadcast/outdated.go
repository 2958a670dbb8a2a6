package broadcast

import (
	"context"
	"slices"

	clusterv1 "hawser/proto/cluster/v1"
)

// A link does not carry the release of a node. A node that cannot number its batches is recognized by
// the service that it offers instead, and no publications are exchanged with it.

// unnumberedService is the name of that service. Some nodes that number their batches offer both services.
const unnumberedService = "broadcast"

// offersUnnumbered reports whether the recipient listens for batches without numbers.
func (o *outlet) offersUnnumbered(ctx context.Context) bool {
	stream, err := o.service.deps.Links.Dial(ctx, o.to, unnumberedService)
	if err != nil {
		return false
	}
	_ = writeBatch(stream, &clusterv1.BroadcastBatch{Last: true}) // a failure causes only an interruption
	_ = stream.Close()
	return true
}

// Outdated returns the sorted names of the regions with a node whose release is too old to exchange
// publications with this one. The result is nil if s is nil.
func (s *Service) Outdated() (names []string) {
	if s == nil {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	for to, o := range s.outlets {
		if o.isOutdated {
			names = append(names, to.Region)
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}
