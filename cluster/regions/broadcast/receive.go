package broadcast

import (
	"bufio"
	"net"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric"
	"hawser/cluster/regions"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

// maxBatchBytes allows for the largest publication plus the rest of its batch.
const maxBatchBytes = maxPublicationBytes + 1<<20

// receiveLoop delivers the publications of one node of another region.
func (s *Service) receiveLoop(from regions.Address, stream net.Conn) {
	s.streams.Add(1)
	defer s.streams.Add(-1)
	for reader := bufio.NewReader(stream); ; {
		batch := new(clusterv1.BroadcastBatch)
		if (protodelim.UnmarshalOptions{MaxSize: maxBatchBytes}).UnmarshalFrom(reader, batch) != nil {
			s.recordLoss(from.Region, allTenants)
			return
		}
		if batch.Missed || len(batch.DroppedTenants) > maxDroppedTenants {
			s.recordLoss(from.Region, allTenants)
		} else if len(batch.DroppedTenants) > 0 {
			s.recordLoss(from.Region, batch.DroppedTenants...)
		}
		s.deliver(from.Region, batch.Publications)
		if batch.Last {
			return
		}
	}
}

func (s *Service) deliver(region string, items []*clusterv1.BroadcastPublication) {
	imports := make([]fabric.Import, 0, len(items))
	for _, item := range items {
		if p := new(clientv1.Publication); s.deps.Admits(item.Tenant) && s.deps.CheckTenant(region, item.Tenant) == nil && proto.Unmarshal(item.Publication, p) == nil {
			imports = append(imports, fabric.Import{Tenant: item.Tenant, Publication: p})
		}
	}
	unshared := s.deps.Deliver(imports)
	rejected := len(items) - len(imports) + unshared
	s.locked(func() {
		if unshared > 0 {
			s.mismatchAt[region] = time.Now()
		}
		st := s.statsOf(region)
		st.Received, st.Rejected = st.Received+uint64(len(items)), st.Rejected+uint64(rejected)
	})
}
