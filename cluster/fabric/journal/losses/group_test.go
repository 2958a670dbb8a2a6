package losses

import (
	"fmt"
	"math/rand/v2"
	"net/netip"
	"strings"
	"testing"
	"time"

	"hawser/proto/cause"
)

var noon = time.Date(2026, 12, 20, 14, 2, 0, 0, time.UTC)

// plant generates losses with four distinct causes, plus 3% random losses.
func plant(n int) (all []Loss) {
	r := rand.New(rand.NewPCG(1, 2))
	address := func(a, b, c int) Network {
		return NetworkOf(netip.AddrFrom4([4]byte{byte(a), byte(b), byte(c), byte(r.IntN(256))}))
	}
	anywhere := func() Network { return address(1+r.IntN(220), r.IntN(256), r.IntN(256)) }
	anyNode := func() string { return fmt.Sprintf("node-%d", 1+r.IntN(3)) }
	anyTime := func() time.Duration { return time.Duration(r.ExpFloat64() * float64(time.Hour)) }
	for i := range n {
		l := Loss{Time: noon.Add(time.Duration(i) * time.Millisecond), Code: cause.PeerLost}
		switch share := r.IntN(100); {
		case share < 40: // a provider's NAT drops connections after five minutes
			l.Node, l.Network, l.End = anyNode(), address(100, 64, r.IntN(16)), cause.EndReset
			l.Lifetime = 300*time.Second + time.Duration(r.NormFloat64()*float64(5*time.Second))
		case share < 55: // an office loses its internet connection
			l.Node, l.Network, l.End, l.Code = "node-2", address(203, 0, 113), cause.EndUnacked, cause.PongTimeout
			l.Lifetime = anyTime()
		case share < 75: // node-3 loses its network connection
			l.Node, l.Network, l.End, l.Code = "node-3", anywhere(), cause.EndUnacked, cause.PongTimeout
			l.Lifetime = anyTime()
		case share < 97: // a load balancer closes connections that are idle for a minute
			l.Node, l.Network, l.End = anyNode(), anywhere(), cause.EndFIN
			l.Lifetime = 60*time.Second + time.Duration(r.IntN(2000))*time.Millisecond
		default:
			l.Node, l.Network, l.End, l.Lifetime = anyNode(), anywhere(), cause.Ends[1+r.IntN(len(cause.Ends)-1)].End, anyTime()
		}
		all = append(all, l)
	}
	return all
}

func TestGroups_Planted(t *testing.T) {
	all := plant(MaxLosses)
	began := time.Now()
	groups := Groups(all)
	t.Logf("%d losses in %v", len(all), time.Since(began))
	want := []string{" in 100.64.0.0/20 were disconnected after a TCP reset, starting at 2026-12-20 14:02:00 UTC, each after about 5m0s",
		" were disconnected after a TCP FIN without a WebSocket close frame, starting at 2026-12-20 14:02:00 UTC, each after about 1m1s",
		" were disconnected after data went unacknowledged, starting at 2026-12-20 14:02:00 UTC, nearly all on node-3",
		" in 203.0.113.0/24 were disconnected after data went unacknowledged, starting at 2026-12-20 14:02:00 UTC, all on node-2"}
	if len(groups) != len(want) {
		t.Fatalf("got %v, want 4 groups", groups)
	}
	for i, share := range []int{40, 22, 20, 15} {
		if got := groups[i].String(); !strings.Contains(got, " clients"+want[i]) {
			t.Errorf("got %q, want %q", got, want[i])
		}
		if n := groups[i].Count; n < MaxLosses*(share-2)/100 || n > MaxLosses*(share+2)/100 {
			t.Errorf("%q: want about %d %%", groups[i], share)
		}
	}
}

func TestGroups_Few(t *testing.T) {
	lost := func(n int, network string) (all []Loss) {
		for range n {
			all = append(all, Loss{Node: "n1", Network: NetworkOfText(network), Code: cause.PeerLost, End: cause.EndReset, Time: noon, Lifetime: -1})
		}
		return all
	}
	if got := Groups(nil); len(got) != 0 {
		t.Errorf("of none: got %v", got)
	}
	if got := Groups(lost(leastLosses-1, "192.0.2.1")); len(got) != 0 {
		t.Errorf("of too few: got %v", got)
	}
	if got, want := fmt.Sprint(Groups(lost(leastLosses, "[2001:db8:1:2::3]:4000"))), "[10 clients in 2001:db8:1::/48 were disconnected after a TCP reset, starting at 2026-12-20 14:02:00 UTC, all on n1, within about 1s of each other]"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := fmt.Sprint(Groups(lost(leastLosses, ""))), "[10 clients were disconnected after a TCP reset, starting at 2026-12-20 14:02:00 UTC, all on n1, within about 1s of each other]"; got != want {
		t.Errorf("of an unknown network: got %s, want %s", got, want)
	}
}

// TestGroups_Bounded covers the worst case for clustering, in which every loss is a
// distinct point.
func TestGroups_Bounded(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	all := make([]Loss, 2*MaxLosses)
	for i := range all {
		var a [16]byte
		a[0], a[4], a[5] = 0x20, byte(r.Uint32()), byte(r.Uint32())
		all[i] = Loss{Node: fmt.Sprint(r.IntN(100)), Network: NetworkOf(netip.AddrFrom16(a)), Code: cause.PeerLost, End: cause.EndFIN,
			Time: noon, Lifetime: time.Duration(r.ExpFloat64() * float64(time.Hour))}
	}
	points, _ := mergePoints(kind{}, all, true)
	if len(points) > maxPoints {
		t.Errorf("%d points to compare, want at most %d", len(points), maxPoints)
	}
	groups := Groups(all)
	if len(groups) == 0 || groups[0].Count < MaxLosses*9/10 || groups[0].Count > MaxLosses {
		t.Errorf("got %v, want a group with nearly all of %d", groups, MaxLosses)
	}
}

func TestCounts(t *testing.T) {
	for _, c := range []struct {
		code cause.Code
		want bool
	}{{cause.PeerLost, true}, {cause.PongTimeout, true}, {cause.SlowConsumer, true}, {cause.NodeLost, true},
		{cause.ClientGone, false}, {cause.NoStatus, false}, {cause.Moved, false}, {cause.Shutdown, false}, {cause.Kicked, false},
		{cause.TokenExpired, false}, {cause.Forbidden, false}} {
		if got := IsLoss(c.code); got != c.want {
			t.Errorf("%v: got %v, want %v", c.code, got, c.want)
		}
	}
}

// TestTimeoutNeedsEvidence verifies when 100 connections with similar lifetimes are
// attributed to a timeout.
func TestTimeoutNeedsEvidence(t *testing.T) {
	for _, c := range []struct {
		name          string
		end           cause.End
		spread, lived time.Duration
		want          string // expected suffix of the description
	}{
		{"reset in one instant", cause.EndReset, 200 * time.Millisecond, 14 * time.Second, "all on n1, within about 1s of each other"},
		{"black hole, found by pings", cause.EndUnacked, 10 * time.Second, 35 * time.Second, "all on n1"},
		{"evicted node", cause.EndNodeLost, 0, 21 * time.Second, "presumed lost because their node stopped responding, starting at 2026-12-20 14:02:00 UTC, all on n1"},
		{"one generation", cause.EndReset, 20 * time.Second, time.Minute, "(all were connected at the same time, so the cause is either a timeout or a single event)"},
		{"idle timeout", cause.EndReset, 10 * time.Minute, time.Minute, "each after about 1m0s"},
		{"NAT that drops silently", cause.EndUnacked, 10 * time.Minute, time.Minute, "each after about 1m0s"},
	} {
		var all []Loss
		for i := range time.Duration(100) {
			all = append(all, Loss{Node: "n1", Code: cause.PeerLost, End: c.end, Time: noon.Add(c.spread * i / 100), Lifetime: c.lived + i*time.Millisecond})
		}
		if got := Groups(all); len(got) != 1 || !strings.HasSuffix(got[0].String(), c.want) {
			t.Errorf("%s: got %v, want the end %q", c.name, got, c.want)
		}
	}
}

func TestGroupNamesCommonProtocol(t *testing.T) {
	var all []Loss
	for range 50 {
		all = append(all, Loss{Node: "n1", Code: cause.PongTimeout, Time: noon, Lifetime: time.Minute, Protocol: "pusher"})
	}
	if groups := Groups(all); len(groups) != 1 || !strings.HasPrefix(groups[0].String(), "50 clients of the pusher protocol were") {
		t.Errorf("got %v, want one group of Pusher clients", groups)
	}
	all[7].Protocol = ""
	if groups := Groups(all); len(groups) != 1 || groups[0].Protocol != "" {
		t.Errorf("got %v, want one group without a protocol", groups)
	}
}

func TestGroups_Significant(t *testing.T) {
	// spread returns n losses in one network. Their lifetimes are between one and two times the given one, or equal.
	spread := func(n int, over, lifetime time.Duration, isUniform bool, code cause.Code, end cause.End) (all []Loss) {
		for i := range n {
			l := Loss{Node: "n1", Network: NetworkOfText("192.0.2.1"), Code: code, End: end, Lifetime: lifetime}
			l.Time = noon.Add(over * time.Duration(i) / time.Duration(n))
			if !isUniform {
				l.Lifetime += lifetime * time.Duration(i%10) / 10
			}
			all = append(all, l)
		}
		return all
	}
	const window = 10 * time.Minute
	vanishing := spread(2000, window, time.Hour, false, cause.PongTimeout, cause.EndUnacked)
	outage := spread(1000, 35*time.Second, time.Hour, false, cause.PongTimeout, cause.EndUnacked)
	for _, c := range []struct {
		name string
		lost []Loss
		want bool
	}{
		{"phones that keep vanishing", vanishing, false},
		{"closed tabs", spread(300, time.Minute, 2*time.Second, false, cause.PeerLost, cause.EndReset), false},
		{"health checks", spread(600, window, 2*time.Second, true, cause.PeerLost, cause.EndFIN), false},
		{"expired tokens", spread(500, time.Second, time.Hour, true, cause.TokenExpired, cause.EndNode), false},
		{"an outage", outage, true},
		{"an outage among vanishing phones", append(vanishing, outage...), true},
		{"an idle timeout", spread(200, window, time.Minute, true, cause.PeerLost, cause.EndFIN), true},
	} {
		groups := Groups(c.lost)
		if len(groups) != 1 || groups[0].IsSignificant(100) != c.want {
			t.Errorf("%s: got %v, want one group whose significance is %v", c.name, groups, c.want)
		}
	}
}
