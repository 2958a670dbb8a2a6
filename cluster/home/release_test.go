package home

import (
	"fmt"
	"slices"
	"testing"
	"time"

	clusterv1 "hawser/proto/cluster/v1"
)

// addPlainClients adds clients without an SDK. Every other one speaks a dialect.
func (n *failingNode) addPlainClients(count int) (added []*leaver) {
	for i := range count {
		added = append(added, &leaver{session: fmt.Sprint("plain", len(n.conns)+i), isDialect: i%2 == 0})
	}
	n.conns = append(n.conns, added...)
	return added
}

// surveyOf returns the survey of n1 in a cluster whose first three nodes are core nodes.
func surveyOf(others ...PeerState) Survey {
	states := make(map[string]PeerState)
	for i, s := range others {
		states[fmt.Sprint("n", i+2)] = s
	}
	return NewSurvey(viewOf(slices.Repeat([]int{100}, len(others)+1), func(s *clusterv1.State) {
		for _, n := range s.Nodes[3:] {
			n.NatsClient = true
		}
	}), states)
}

func TestClientsAreReleasedInTime(t *testing.T) {
	const clients = 2000
	for name, c := range map[string]struct {
		survey Survey
		delay  time.Duration
	}{
		"dropped packets":     {surveyOf(PeerSilent, PeerSilent), 3 * time.Second},
		"rejected packets":    {surveyOf(PeerRefused, PeerRefused), 3 * time.Second},
		"no NATS":             {surveyOf(PeerReady, PeerReady), 3 * time.Second},
		"one broken link":     {surveyOf(PeerReady, PeerReady), 5500 * time.Millisecond},
		"a minority of two":   {surveyOf(PeerSilent, PeerSilent, PeerUnready, PeerSilent), 4500 * time.Millisecond},
		"most nodes one core": {surveyOf(PeerSilent, PeerSilent, PeerUnready, PeerUnready, PeerUnready), 3 * time.Second},
	} {
		n := newFailingNode(0)
		n.survey, n.delay = c.survey, c.delay
		n.addPlainClients(clients)
		n.run(15*time.Second - c.delay)
		perStep := make(map[time.Duration]int)
		for _, conn := range n.conns {
			perStep[conn.closedAt]++
			if after := conn.closedAt + c.delay; conn.ended == 0 || after < 11*time.Second || after > 13500*time.Millisecond {
				t.Fatalf("%s: got %+v, want a close 11 to 13.5 s after the start of the fault", name, conn)
			}
			if perStep[conn.closedAt] > clients/9 || conn.CanMove() == (len(conn.invited) == 0) {
				t.Fatalf("%s: got %+v, want paced closes, and invitations only where they are understood", name, conn)
			}
		}
		if !n.RefusesClient(n.now(), true) {
			t.Errorf("%s: a released client can return at once", name)
		}
	}
}

// TestHealedCutDoesNotPostponeTheRelease checks the deadline for a node that is slow to recover after a partition.
func TestHealedCutDoesNotPostponeTheRelease(t *testing.T) {
	for healedAfter := 7 * time.Second; healedAfter < 14*time.Second; healedAfter += 2 * EvacuationStep {
		n := newFailingNode(0)
		n.survey, n.delay = surveyOf(PeerSilent, PeerSilent), 3*time.Second
		n.addPlainClients(100)
		n.run(healedAfter - n.delay)
		n.survey = surveyOf(PeerReady, PeerReady)
		if n.run(15*time.Second - healedAfter); len(n.open()) > 0 {
			t.Errorf("healed after %v: %d clients are still connected after 15 s", healedAfter, len(n.open()))
		}
	}
}

func TestClientsStayIfNoNodeCanServe(t *testing.T) {
	for name, survey := range map[string]Survey{
		"NATS is down for everyone":   surveyOf(PeerUnready, PeerUnready),
		"all nodes are overloaded":    surveyOf(PeerStalled, PeerStalled, PeerStalled),
		"one is dead, and one stalls": surveyOf(PeerRefused, PeerStalled),
	} {
		n := newFailingNode(0)
		n.survey = survey
		n.addPlainClients(2)
		if n.run(stalledFor); len(n.open()) != 2 || n.RefusesClient(n.now(), false) {
			t.Errorf("%s: %d of 2 connections are open, want all, and new ones accepted", name, len(n.open()))
		}
	}
}

// TestUnsteadyCutIsAnOverload covers a node whose own overload makes some connection attempts time out.
func TestUnsteadyCutIsAnOverload(t *testing.T) {
	n := newFailingNode(0)
	n.addPlainClients(1)
	for range 10 {
		n.survey = surveyOf(PeerSilent, PeerSilent)
		n.run(4 * time.Second)
		n.survey = surveyOf(PeerStalled, PeerStalled)
		n.run(time.Second)
	}
	if len(n.open()) == 0 {
		t.Error("the client was closed during the first minute")
	}
	if n.run(15 * time.Second); len(n.open()) > 0 {
		t.Error("the client was not closed after more than a minute without a response")
	}
}

// TestWavesBackOff cuts off all nodes, so a closed client returns as soon as it is accepted.
func TestWavesBackOff(t *testing.T) {
	n := newFailingNode(1, PeerSilent, PeerSilent)
	sdk, plain := n.conns[0], n.addPlainClients(1)[0]
	var closes []int
	var refused time.Duration
	for n.age < 20*time.Minute {
		switch n.run(EvacuationStep); {
		case plain.ended == 0:
		case n.RefusesClient(n.now(), false):
			refused += EvacuationStep
		default:
			closes = append(closes, int(plain.closedAt.Minutes()))
			plain = n.addPlainClients(1)[0]
		}
	}
	if want := []int{0, 1, 3, 7, 12, 17}; !slices.Equal(closes, want) || refused > 6*refuseFor {
		t.Errorf("closed in the minutes %d and refused for %v, want %d and a minute", closes, refused, want)
	}
	if sdk.ended != 0 {
		t.Error("an SDK was closed, although it has tried the other nodes itself")
	}
}

func TestDialectsAreRefusedWhileAnotherNodeIsReady(t *testing.T) {
	n := newFailingNode(0, PeerReady, PeerReady)
	if n.run(2 * time.Second); n.RefusesClient(n.now(), false) {
		t.Error("a client was refused during a brief fault")
	}
	if n.run(30 * time.Second); !n.RefusesClient(n.now(), false) || n.RefusesClient(n.now(), true) {
		t.Error("want only the clients refused that cannot move")
	}
	if n.Step(n.now(), time.Time{}, Survey{}, n.open); n.RefusesClient(n.now(), false) {
		t.Error("a client was refused after the recovery")
	}
}
