package embedded

import (
	"context"
	"testing"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

func peerWith(name string, v streams.Verdict, missing ...uint64) streams.Witness {
	w := streams.Witness{Server: name, IsInContact: true, Report: streams.ReplicaReport{Verdict: v}}
	if len(missing) > 0 {
		w.Report.Missing = &missing[0]
	}
	return w
}

func TestRulings(t *testing.T) {
	type peers = []streams.Witness
	var (
		agreeing  = peerWith("a", streams.Trusted, 0)
		richer    = peerWith("a", streams.Trusted, 2)
		behind    = peerWith("a", streams.Trusted)
		original  = peerWith("b", streams.Original, 0)
		differing = peerWith("b", streams.Original, 1)
		copied    = peerWith("c", streams.Copied)
		fuller    = peerWith("c", streams.Copied, 6)
		damaged   = peerWith("d", streams.Damaged)
		foreign   = streams.Witness{IsInContact: true, Err: nats.ErrNoResponders}
		down      = streams.Witness{Err: context.DeadlineExceeded}
	)
	for _, c := range []struct {
		name           string
		evidence       evidence
		first, finally ruling
	}{
		{"alone", evidence{isLeader: true, isOriginal: true}, rulingTrust, rulingTrust},
		{"a trusted peer agrees", evidence{peers: peers{agreeing, down}}, rulingTrust, rulingTrust},
		{"a trusted peer has more", evidence{isOriginal: true, peers: peers{richer, original}}, rulingWait, rulingCondemn},
		{"a trusted peer is behind", evidence{peers: peers{behind, down}}, rulingWait, rulingWait},
		{"all have restarted", evidence{isOriginal: true, peers: peers{original, differing}}, rulingTrust, rulingTrust},
		{"two differ, as follower", evidence{isOriginal: true, peers: peers{differing, down}}, rulingWait, rulingWait},
		{"two differ, as leader", evidence{isLeader: true, isOriginal: true, peers: peers{differing, down}}, rulingWait, rulingEndEpoch},
		{"the only undamaged one", evidence{isOriginal: true, peers: peers{damaged, damaged}}, rulingTrust, rulingTrust},
		{"perhaps a copy of a damaged one", evidence{isLeader: true, peers: peers{damaged, down}}, rulingEndEpoch, rulingEndEpoch},
		{"all have lost power, as leader", evidence{isLeader: true, peers: peers{copied, copied}}, rulingTrust, rulingTrust},
		{"all have lost power, and one has more", evidence{isLeader: true, peers: peers{fuller, copied}}, rulingWait, rulingCondemn},
		{"all have lost power, as follower", evidence{peers: peers{copied, copied}}, rulingWait, rulingWait},
		{"servers that no node embeds", evidence{peers: peers{foreign, foreign}}, rulingWait, rulingTrust},
	} {
		finally := c.evidence.judge()
		c.evidence.isPatient = true
		if first := c.evidence.judge(); first != c.first || finally != c.finally {
			t.Errorf("%s: got the rulings %d and %d, want %d and %d", c.name, first, finally, c.first, c.finally)
		}
	}
}

func TestReplacementNeedsTheOthers(t *testing.T) {
	leader := peerWith("n1", streams.Trusted)
	leader.IsLeader = true
	for name, c := range map[string]struct {
		peers []streams.Witness
		want  bool
	}{
		"both are trusted":         {[]streams.Witness{leader, peerWith("n4", streams.Trusted)}, true},
		"two replicas":             {[]streams.Witness{leader}, true},
		"one is down":              {[]streams.Witness{leader, {Err: context.DeadlineExceeded}}, false},
		"one is being replaced":    {[]streams.Witness{leader, peerWith("n2", streams.Copied)}, false},
		"it is another one's turn": {[]streams.Witness{leader, peerWith("n2", streams.Damaged)}, false},
		"it is this one's turn":    {[]streams.Witness{leader, peerWith("n4", streams.Damaged)}, true},
		"no trusted leader":        {[]streams.Witness{peerWith("n1", streams.Trusted), peerWith("n2", streams.Trusted)}, false},
	} {
		if got := mayDiscard(peerWith("n3", streams.Damaged), c.peers); got != c.want {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}
}

func TestExactlyOneOfTwoDamagedReplicasGoesFirst(t *testing.T) {
	leader := peerWith("n1", streams.Trusted)
	leader.IsLeader = true
	for _, ignoring := range []string{"", "n2", "n3"} { // the replica that does not respond to the leader
		a, b := peerWith("n2", streams.Damaged), peerWith("n3", streams.Damaged)
		a.IsInContact, b.IsInContact = ignoring != a.Server, ignoring != b.Server
		first, second := mayDiscard(a, []streams.Witness{leader, b}), mayDiscard(b, []streams.Witness{leader, a})
		if first == second || second != (ignoring == b.Server) {
			t.Errorf("%q is out of contact: got %v for n2 and %v for n3", ignoring, first, second)
		}
	}
}

func TestCountsRevealHoles(t *testing.T) {
	history := &server.StreamConfig{DenyDelete: true, DenyPurge: true, Discard: server.DiscardOld}
	state := &server.StreamConfig{DenyDelete: true, AllowMsgTTL: true, Discard: server.DiscardNew}
	before := count{First: 11, Last: 100, Messages: 50, Subjects: 5}
	for name, c := range map[string]struct {
		config  *server.StreamConfig
		between span
		now     count
		want    bool
	}{
		"displaced":                 {history, whileRunning, count{First: 11, Last: 200, Messages: 50}, false},
		"expired":                   {history, acrossRestart, count{First: 21, Last: 100, Messages: 40}, false},
		"a hole":                    {history, whileRunning, count{First: 11, Last: 101, Messages: 49}, true},
		"a lost end":                {state, whileRunning, count{First: 11, Last: 99, Messages: 50}, true},
		"another epoch":             {history, acrossRestart, count{Epoch: "new"}, false},
		"another limit":             {history, whileRunning, count{First: 11, Last: 100, Messages: 5, Limit: 1}, false},
		"purged":                    {state, whileRunning, count{First: 11, Last: 100, Messages: 1, Subjects: 4}, false},
		"rolled up before a crash":  {state, acrossRestart, count{First: 11, Last: 101, Messages: 9, Subjects: 5}, false},
		"a purge has expired":       {state, acrossRestart, count{First: 11, Last: 100, Messages: 49, Subjects: 4}, false},
		"the oldest state is lost":  {state, acrossRestart, count{First: 21, Last: 100, Messages: 45, Subjects: 5}, true},
		"busy state has been cut":   {state, acrossTruncation, count{First: 11, Last: 101, Messages: 9, Subjects: 5}, true},
		"a torn write has been cut": {state, acrossTruncation, count{First: 11, Last: 101, Messages: 51, Subjects: 5}, false},
	} {
		if got := c.now.hasLostSince(before, c.config, c.between); got != c.want {
			t.Errorf("%s: got a loss %v, want %v", name, got, c.want)
		}
	}
}
