package membership

import (
	"google.golang.org/protobuf/proto"

	"hawser/cluster/detector"
	clusterv1 "hawser/proto/cluster/v1"
)

// subjectEvent is where nodes publish what control saw: a ClusterEvent, to all.
const subjectEvent = "event"

// BroadcastEvent shows operators what control saw. The leader sees most of it alone
// and they may ask any node, so the others get it too; one that NATS does not reach
// misses it.
func (m *Member) BroadcastEvent(e detector.Event, show func(*clusterv1.ClusterEvent)) {
	event := &clusterv1.ClusterEvent{ClusterId: m.ClusterID(), From: m.Self, Kind: string(e.Kind), Node: e.Node, Reason: e.Reason}
	show(event)
	data, err := proto.Marshal(event)
	if err == nil {
		err = m.fabric.Tell(subjectEvent, data)
	}
	if err != nil {
		m.log.Debug("an event could not be sent to the other nodes", "event", event.GetKind(), "err", err)
	}
}

// ListenEvents shows what other nodes saw, until stop.
func (m *Member) ListenEvents(show func(*clusterv1.ClusterEvent)) (stop func(), err error) {
	return m.fabric.Listen(subjectEvent, "", func(_ string, data []byte, _ func([]byte)) {
		event := new(clusterv1.ClusterEvent)
		if proto.Unmarshal(data, event) == nil && event.GetFrom() != m.Self && event.GetClusterId() == m.ClusterID() {
			show(event)
		}
	})
}
