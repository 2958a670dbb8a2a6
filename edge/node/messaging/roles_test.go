package messaging

import (
	"fmt"
	"maps"
	"slices"
	"syscall"
	"testing"
	"time"

	"hawser/cluster/fabric/diskprobe"
	"hawser/cluster/fabric/peers"
)

var faultNames = map[fault]string{
	0: "healthy", slowDisk: "slow disk", wasSlow: "was slow", brokenLink: "broken link", stalling: "stalling", slow: "slow",
	notServing: "not serving", standsAside: "stands aside", fullDisk: "full disk", failedDisk: "failed disk",
	stalledDisk: "stalled disk", unreachable: "unreachable",
}

func (d duty) String() string {
	verb := []string{"keep", "hand over", "hand over at once", "abandon"}[d.release]
	if len(d.avoid) > 0 {
		return fmt.Sprint(verb, ", avoid ", d.avoid)
	}
	return verb
}

// among returns the situation of the core node n1 among n2, n3 and so on.
func among(own fault, others ...fault) situation {
	s := situation{own: own, cores: map[string]fault{}}
	for i, faults := range others {
		s.cores[fmt.Sprint("n", i+2)] = faults
	}
	return s
}

func (s situation) with(change func(*situation)) situation {
	change(&s)
	return s
}

func TestDecideRoles(t *testing.T) {
	const keep, hand, atOnce, abandon = "keep", "hand over", "hand over at once", "abandon"
	const notN2, aside = ", avoid [n2]", brokenLink | standsAside
	for name, c := range map[string]struct {
		situation
		streams, raft string
	}{
		"no fault":                       {among(0, 0, 0), keep, keep},
		"a slow disk":                    {among(slowDisk, 0, 0), keep, keep},
		"on probation":                   {among(wasSlow, 0, 0), keep, keep},
		"slow":                           {among(slow, 0, 0), hand, hand},
		"the serving end of a link":      {among(brokenLink, unreachable, 0), hand + notN2, hand + notN2},
		"the other end":                  {among(aside, unreachable, 0), atOnce + notN2, hand + notN2},
		"a full disk":                    {among(fullDisk, 0, 0), keep, hand},
		"a failed disk":                  {among(failedDisk, 0, 0), keep, abandon},
		"a stalled disk":                 {among(stalledDisk|slowDisk, 0, 0), abandon, abandon},
		"another node's disk is stalled": {among(0, stalledDisk|notServing, 0), keep, keep},

		"a link, and the third node stalls":       {among(brokenLink, unreachable, stalling), keep, keep},
		"the other end, and the third one stalls": {among(aside, unreachable, stalling), atOnce + notN2, keep},
		"a link, and the third disk is full":      {among(brokenLink, unreachable, fullDisk), keep, keep},
		"a link, and the third node was slow":     {among(brokenLink, unreachable, wasSlow), hand + notN2, hand + notN2},
		"isolated":                                {among(aside, unreachable, unreachable), keep, keep},
		"two links among five": {
			among(brokenLink, unreachable, brokenLink, brokenLink, 0), hand + ", avoid [n2 n3 n4]", hand + ", avoid [n2 n3 n4]",
		},
		"slow, and another disk has failed": {among(slow, failedDisk, 0), hand + notN2, hand + notN2},
		"slow, with a stalled disk":         {among(slow|stalledDisk, 0, 0), abandon, abandon},
		"a link, with a failed disk":        {among(brokenLink|failedDisk, unreachable, 0), hand + notN2, keep},

		"all disks stall":             {among(stalledDisk, slowDisk, slowDisk), keep, keep},
		"two disks stall":             {among(stalledDisk, slowDisk, 0), keep, keep},
		"two disks of five stall":     {among(stalledDisk, slowDisk, 0, 0, 0), abandon, abandon},
		"all disks fail":              {among(failedDisk, failedDisk, failedDisk), keep, keep},
		"all disks are full":          {among(fullDisk, fullDisk, fullDisk), keep, keep},
		"a stall, and a node is down": {among(stalledDisk, unreachable, 0), keep, keep},
		"a stall of the only node":    {among(stalledDisk), keep, keep},
		"a stall of one of two nodes": {among(stalledDisk, 0), keep, keep},
		"a second disk stalls later": {
			among(stalledDisk, slowDisk, 0).with(func(s *situation) { s.hasAbandoned = true }), abandon, abandon,
		},
		"a client node's disk stalls": {
			among(stalledDisk, 0, 0, unreachable).with(func(s *situation) { s.isClient, s.clients = true, []fault{0} }),
			abandon, abandon,
		},
		"the disks of all client nodes stall": {
			among(stalledDisk, 0, 0, 0).with(func(s *situation) { s.isClient, s.clients = true, []fault{slowDisk, slowDisk} }),
			keep, keep,
		},
	} {
		if got := decideRoles(c.situation); got.streams.String() != c.streams || got.raft.String() != c.raft {
			t.Errorf("%s: got %q for the streams and %q for Raft, want %q and %q", name, got.streams, got.raft, c.streams, c.raft)
		}
	}
}

// eachPair calls check for every pair of faults, and every pair with one or no fault.
func eachPair(t *testing.T, check func(name string, a, b fault)) {
	if len(faultNames) != len(reactions)+1 {
		t.Fatal("faultNames is incomplete")
	}
	for a := range faultNames {
		for b := range faultNames {
			check(faultNames[a]+" and "+faultNames[b], a, b)
		}
	}
}

func (d duties) both() []duty { return []duty{d.streams, d.raft} }

func (d duty) mayHandTo(node string) bool {
	return (d.release == handOver || d.release == handOverAtOnce) && !slices.Contains(d.avoid, node)
}

// A second fault on the same node never makes it keep a role, or use a gentler way, that the first fault rules out.
func TestPairsOfFaultsOnOneNode(t *testing.T) {
	eachPair(t, func(name string, a, b fault) {
		first, second, pair := decideRoles(among(a, 0, 0)).both(), decideRoles(among(b, 0, 0)).both(), decideRoles(among(a|b, 0, 0)).both()
		for role := range pair {
			if want := max(first[role].release, second[role].release); pair[role].release != want || pair[role].avoid != nil {
				t.Errorf("%s: got %q for role %d, want %q", name, pair[role], role, duty{release: want})
			}
		}
	})
}

func TestPairsOfFaultsOnTwoNodes(t *testing.T) {
	eachPair(t, func(name string, a, b fault) {
		there, back := decideRoles(among(a, b, 0)).both(), decideRoles(among(b, a, 0)).both()
		for role, d := range there {
			if d.mayHandTo("n2") && back[role].mayHandTo("n2") {
				t.Errorf("%s: the nodes pass role %d back and forth", name, role)
			}
			if d.mayHandTo("n2") && b&(failedDisk|stalledDisk|unreachable) != 0 {
				t.Errorf("%s: role %d goes to a node that cannot lead", name, role)
			}
			if d.release == abandon && back[role].release == abandon {
				t.Errorf("%s: two of three nodes abandon role %d", name, role)
			}
			if decideRoles(among(a, 0, 0)).both()[role].mayHandTo("n3") && !d.mayHandTo("n3") {
				t.Errorf("%s: role %d does not go to the healthy node", name, role)
			}
		}
	})
}

func TestAnnouncementsReachOtherNodes(t *testing.T) {
	for _, own := range slices.Collect(maps.Values(announcedFaults)) {
		announced := announcementOf(own|slowDisk, own == stalledDisk)
		if got := faultsOf(peers.Condition{IsAccepting: true, Disk: announced}); got != own {
			t.Errorf("%s: the others see %s", faultNames[own], faultNames[got])
		}
	}
}

func TestDiskJudge(t *testing.T) {
	var j diskJudge
	now, stalled := time.Unix(1e9, 0), diskprobe.State{IsSlow: true, IsStalled: true}
	// check returns for how long the node is out while the disk is in the given state.
	check := func(length time.Duration, disk diskprobe.State) (absent time.Duration) {
		for range length / CheckInterval {
			now = now.Add(CheckInterval)
			if j.recordDecision(now, j.judge(now, disk, false)&stalledDisk != 0); j.hasAbandoned {
				absent += CheckInterval
			}
		}
		return absent
	}
	if got := check(CheckInterval, stalled) + check(time.Minute, diskprobe.State{}); got > 0 {
		t.Errorf("after a pause of the process: out for %v", got)
	}
	var absences []time.Duration
	for _, calm := range []time.Duration{time.Minute, time.Minute, time.Hour, time.Minute} {
		absences = append(absences, check(time.Second, stalled)+check(calm, diskprobe.State{}))
	}
	if first := absenceBackoff.First; !slices.Equal(absences, []time.Duration{first, 2 * first, 4 * first, first}) {
		t.Errorf("got absences of %v, want them to double until the disk has been calm for long", absences)
	}
	check(time.Second, stalled)
	if got := check(time.Hour, diskprobe.State{IsSlow: true}); got != time.Hour {
		t.Errorf("while the disk stays slow: out for %v, want the whole hour", got)
	}
	for isFull, want := range map[bool]fault{false: failedDisk, true: fullDisk} {
		if got := new(diskJudge).judge(now, diskprobe.State{Err: syscall.ENOSPC}, isFull); got != want {
			t.Errorf("after a failed write: got %s, want %s", faultNames[got], faultNames[want])
		}
	}
}
