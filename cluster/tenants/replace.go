package tenants

import (
	"google.golang.org/protobuf/proto"

	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Replace stores the set of the "next" records. It reuses the tenants whose records are also in "old",
// from which the current set was built.
func (r *Registry) Replace(old, next []*clusterv1.TenantRecord) {
	r.Store(r.Current().Next(next, func(record *clusterv1.TenantRecord) bool {
		before := ring.FindTenant(old, record.GetName())
		return before == record || proto.Equal(before, record)
	}))
}
