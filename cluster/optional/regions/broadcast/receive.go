package broadcast

import (
	"bufio"
	"encoding/binary"
	"net"
	"time"

	"google.golang.org/protobuf/encoding/protodelim"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/live"
	"hawser/cluster/regions"
	clientv1 "hawser/proto/client/v1"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	// maxBatchBytes allows for the largest publication plus the rest of its batch.
	maxBatchBytes = maxPublicationBytes + 1<<20
	ackSize       = 8 // bytes; see BroadcastBatch.WantsAck
	// minDelay is the age from which a publication is withheld from the clients that have connected since it was sent.
	minDelay = 100 * time.Millisecond
)

// receive delivers and acknowledges the batches of one node of another region. A stream that ends without a last
// batch is a possible loss, because its sender may have crashed.
func (s *Service) receive(from regions.Address, stream net.Conn) {
	s.streams.Add(1)
	defer s.streams.Add(-1)
	for reader := bufio.NewReader(stream); ; {
		batch := new(clusterv1.BroadcastBatch)
		if (protodelim.UnmarshalOptions{MaxSize: maxBatchBytes}).UnmarshalFrom(reader, batch) != nil {
			s.recordLoss(from.Region)
			return
		}
		s.applyOnce(from.Region, batch)
		if batch.WantsAck {
			_, _ = stream.Write(binary.BigEndian.AppendUint64(nil, batch.Number)) // after a failure, a read fails too
		}
		if batch.Last {
			return
		}
	}
}

// applyOnce reports the losses of a batch and delivers its publications, unless the batch is a repetition.
// No batch can be missing before it, because each stream starts with the oldest unacknowledged batch.
func (s *Service) applyOnce(region string, batch *clusterv1.BroadcastBatch) {
	c := s.cursorOf(sender{region, batch.Process})
	c.delivering <- struct{}{}
	defer func() { <-c.delivering }()
	if batch.Number <= c.number.Load() {
		return
	}
	wasForgotten := batch.First && c.number.Load() > 0
	if batch.Missed && wasForgotten {
		s.reportGap(region, allTenants, "")
	} else if batch.Missed {
		s.recordLoss(region)
	}
	for _, loss := range batch.Losses {
		isShared := loss.Tenant == allTenants || s.sharesTenant(region, loss.Tenant)
		if isShared && !s.predatesSubscribers(ageOf(batch, loss.SentMs)) {
			s.reportGap(region, loss.Tenant, loss.Channel)
		}
	}
	s.deliver(region, batch)
	c.number.Store(batch.Number)
}

// reportGap reports a known loss. The arguments are as for Deps.Lost.
func (s *Service) reportGap(region, tenant, channel string) {
	s.deps.Lost(tenant, channel)
	s.locked(func() { s.statsOf(region).Gaps++ })
}

func (s *Service) deliver(region string, batch *clusterv1.BroadcastBatch) {
	imports, received := make([]live.Import, 0, len(batch.Publications)), 0
	for _, item := range batch.Publications {
		age := ageOf(batch, item.SentMs)
		if s.predatesSubscribers(age) {
			continue
		}
		received++
		in := live.Import{Tenant: item.Tenant, Publication: new(clientv1.Publication)}
		if age >= minDelay {
			in.Delay = age
		}
		if s.sharesTenant(region, item.Tenant) && proto.Unmarshal(item.Publication, in.Publication) == nil {
			imports = append(imports, in)
		}
	}
	unshared := s.deps.Deliver(imports)
	rejected := received - len(imports) + unshared
	s.locked(func() {
		if unshared > 0 {
			s.mismatchAt[region] = time.Now()
		}
		st := s.statsOf(region)
		st.Received, st.Rejected = st.Received+uint64(received), st.Rejected+uint64(rejected)
	})
}

func (s *Service) sharesTenant(region, tenant string) bool {
	return s.deps.Admits(tenant) && s.deps.CheckTenant(region, tenant) == nil
}

// ageOf returns a lower bound for the time since a publication was sent. It uses only the sender's clock.
func ageOf(batch *clusterv1.BroadcastBatch, sentMs int64) time.Duration {
	return time.Duration(batch.WrittenMs-sentMs) * time.Millisecond
}

// predatesSubscribers reports whether a publication of the given age was sent before this node had subscribers of
// shared channels. The sender has then kept it for an earlier process of this node, or for a node that shared nothing.
func (s *Service) predatesSubscribers(age time.Duration) bool {
	return !s.isResumed && age > time.Since(s.openedAt)
}
