package host

import (
	"context"
	"errors"
	"testing"
	"time"

	"hawser/cluster/fabric/history"
)

// historyStory drives a History in virtual time.
type historyStory struct {
	*History
	t         *testing.T
	now       time.Time
	faults    []history.Fault
	connected bool
	server    string // the node that can use the stream
}

func newHistoryStory(t *testing.T) *historyStory {
	s := &historyStory{t: t, now: time.Unix(1e9, 0), connected: true, faults: []history.Fault{{Key: "S", Err: errors.New("no leader")}}}
	s.History = &History{Faults: func() []history.Fault { return s.faults }, Connected: func() bool { return s.connected },
		Others: func() []string { return []string{"n2", "n3", "n4", "n5", "n6"} },
		Serves: func(_ context.Context, node string, _ []string) bool { return node == s.server }}
	return s
}

func (s *historyStory) wantAfter(d time.Duration, outage, isolated bool) {
	s.t.Helper()
	for end := s.now.Add(d); s.now.Before(end); s.now = s.now.Add(historyInterval) {
		s.check(s.t.Context(), s.now)
	}
	if (s.Outage() != nil) != outage || (s.Isolated() != nil) != isolated {
		s.t.Errorf("got the outage %v and the isolation %v, want %v and %v", s.Outage(), s.Isolated(), outage, isolated)
	}
}

func TestHistoryOutageOnAllNodesIsNoIsolation(t *testing.T) {
	s := newHistoryStory(t)
	s.wantAfter(electionTime, false, false)
	s.wantAfter(time.Second, true, false)
	s.wantAfter(time.Minute, true, false)
	s.server = "n2" // n2 recovers slightly earlier than this node
	s.wantAfter(4*time.Second, true, false)
	s.faults = nil
	s.wantAfter(historyInterval, false, false)
}

func TestHistoryOutageOnOneNodeIsIsolation(t *testing.T) {
	s := newHistoryStory(t)
	s.server = "n6"
	s.wantAfter(electionTime+isolationTime+2*time.Second, true, true)
	s.server = ""
	s.wantAfter(historyInterval, true, false)
}

func TestLostQuorumIsReportedAtOnce(t *testing.T) {
	s := newHistoryStory(t)
	s.faults[0].NoQuorum = true
	s.wantAfter(historyInterval, true, false)
	s.faults[0].NoQuorum = false // the replicas are back, but have no leader yet
	s.wantAfter(historyInterval, true, false)
}

func TestNATSOutageIsNoHistoryOutage(t *testing.T) {
	s := newHistoryStory(t)
	s.connected = false
	s.wantAfter(time.Minute, false, false)
	s.connected = true
	s.wantAfter(electionTime, false, false)
}
