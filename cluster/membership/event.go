package membership

import (
	"google.golang.org/protobuf/proto"

	"hawser/cluster/detector"
	clusterv1 "hawser/proto/cluster/v1"
)

// subjectEvent is the NATS subject for failure detector events. Nodes broadcast them as
// ClusterEvent messages.
const subjectEvent = "event"

// BroadcastEvent passes a failure detector event to the "show" callback and broadcasts the
// event to the other nodes. The broadcast is needed because most events occur on the
// leader, but an operator may be connected to any node. Nodes that are unreachable over
// NATS do not receive the event.
func (m *Member) BroadcastEvent(e detector.Event, show func(*clusterv1.ClusterEvent)) {
	event := &clusterv1.ClusterEvent{ClusterId: m.ClusterID(), From: m.Self, Kind: string(e.Kind), Node: e.Node, Reason: e.Reason}
	show(event)
	data, err := proto.Marshal(event)
	if err == nil {
		err = m.fabric.Tell(subjectEvent, data)
	}
	if err != nil {
		m.log.Debug("cannot broadcast a cluster event", "event", event.GetKind(), "err", err)
	}
}

// ListenEvents calls the "show" callback for each event from another node, until the
// returned stop function is called.
func (m *Member) ListenEvents(show func(*clusterv1.ClusterEvent)) (stop func(), err error) {
	return m.fabric.Listen(subjectEvent, "", func(_ string, data []byte, _ func([]byte)) {
		event := new(clusterv1.ClusterEvent)
		if proto.Unmarshal(data, event) == nil && event.GetFrom() != m.Self && event.GetClusterId() == m.ClusterID() {
			show(event)
		}
	})
}
