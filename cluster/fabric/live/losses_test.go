package live

import (
	"fmt"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"google.golang.org/protobuf/proto"

	"hawser/cluster/fabric/internal/bus"
	"hawser/cluster/fabric/peers"
	livev1 "hawser/proto/support/live/v1"
	"hawser/tests/testkit"
)

// healthyPeers reports no fault, so that only a lane can make AtRisk true.
type healthyPeers struct{ Peers }

func (healthyPeers) State() *peers.State { return new(peers.State) }
func (healthyPeers) Err() error          { return nil }

// ownServer is the Server of a node that uses no other node's server.
type ownServer struct{ Server }

func (ownServer) CoreInUse() string { return "" }

// A laneRig is a Delivery with one lane and no connection. The test acts as the lane's dispatch goroutine.
type laneRig struct {
	*Delivery
	t     *testing.T
	marks uint64 // the number of marks that the lane has received
}

// newLaneRig returns the Delivery of the node n1, which has been running for a minute.
func newLaneRig(t *testing.T) *laneRig {
	start := time.Now().Add(-time.Minute)
	n := bus.NewLane(t.Context(), bus.LaneConfig{Pending: 16, Now: time.Now}, new(bus.Link), new(bus.InterestCount))
	return &laneRig{t: t, Delivery: New(t.Context(), Config{
		Endpoint: &bus.Endpoint{
			Node:      "n1",
			Process:   "p1",
			Prefix:    "hw",
			Start:     start,
			Subjects:  bus.NewSubjects("hw", "n1"),
			Lanes:     bus.Lanes{n},
			Publisher: new(bus.Publisher),
		},
		Peers:      healthyPeers{},
		Server:     ownServer{},
		IsNumbered: true,
		Start:      start,
		Interval:   time.Second,
		Timeout:    3 * time.Second,
	})}
}

// receiveMark passes the next mark of the node's own sender to the lane.
func (r *laneRig) receiveMark() {
	r.t.Helper()
	r.marks++
	data, err := proto.Marshal(&livev1.Mark{Node: "n1", Process: "p1", Count: r.marks, Number: r.marks})
	if err != nil {
		r.t.Fatal(err)
	}
	r.Admit(0, &nats.Msg{Subject: r.stamps.Marks(), Data: data})
}

// receiveDirect passes a numbered message of another node to the lane, and reports whether the lane delivers it.
func (r *laneRig) receiveDirect(number, previous uint64) bool {
	isNext, _ := r.Admit(0, &nats.Msg{Subject: "hw.user.acme.ann", Reply: fmt.Sprintf("_hw.sent.p2.%d.%d", number, previous)})
	return isNext
}

// A lane that is waiting for a message has not lost it yet. Only AtRisk tells the subscribers of the delay.
func TestAtRiskWhileALaneIsWaiting(t *testing.T) {
	testkit.Bubble(t, func(t *testing.T) {
		r := newLaneRig(t)
		isAtRiskAfterMark := func() bool {
			r.receiveMark()
			return r.AtRisk()
		}
		if !r.receiveDirect(1, 0) {
			t.Fatal("the lane has not delivered message 1")
		}
		if isAtRiskAfterMark() {
			t.Fatal("before a message is missing: got AtRisk true, want false")
		}

		if r.receiveDirect(3, 2) {
			t.Fatal("the lane has delivered message 3 before message 2")
		}
		testkit.Eventually(t, "AtRisk is true while the lane is waiting for message 2", isAtRiskAfterMark)

		if !r.receiveDirect(2, 1) || !r.receiveDirect(3, 2) {
			t.Fatal("the lane has not delivered the missing messages")
		}
		testkit.Eventually(t, "AtRisk is false again", func() bool { return !isAtRiskAfterMark() })
		if r.TakeLosses() != nil || r.TakeDirectLosses() {
			t.Error("got a loss, although all messages have arrived")
		}
	})
}
