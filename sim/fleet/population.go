package fleet

import (
	"fmt"
	"math"
	"slices"
	"time"
)

// Kind describes one type of client. Connection lifetimes are exponentially distributed, so
// each cause of disconnects contributes independently to the disconnect rate.
type Kind struct {
	Name  string  `json:"name"`
	Share float64 `json:"share"` // fraction of all connections

	// RTT is the median round-trip time to a node. RTTSpread is the standard deviation of
	// log(round-trip time). If RTTSpread is 0, the round-trip time is constant.
	RTT       time.Duration `json:"rtt_ns"`
	RTTSpread float64       `json:"rtt_spread"`

	// Session is the mean time that a user stays connected. Zero means forever.
	Session time.Duration `json:"session_ns"`
	// NetworkChange is the mean time between a device's network changes. Zero means never.
	NetworkChange time.Duration `json:"network_change_ns"`
	// NetworkGap is the mean time without connectivity during a network change.
	NetworkGap time.Duration `json:"network_gap_ns"`
	// PathReset is the mean time until the network resets a connection. Zero means never.
	PathReset time.Duration `json:"path_reset_ns"`
	// CannotMove is the fraction of clients that cannot follow a request to move, because
	// they have no SDK or use the Pusher or Centrifugo protocol.
	CannotMove float64 `json:"cannot_move"`
	// MoveMiss is the fraction of the remaining clients that do not reconnect in time when
	// asked to move to another node. Such a client may be asleep, for example.
	MoveMiss float64 `json:"move_miss"`
	// NotCarried is the fraction of connections that an in-place upgrade cannot carry with any
	// settings, because they use a CBC cipher suite of TLS 1.2. It is independent of CannotMove.
	NotCarried float64 `json:"not_carried"`
	// Multiplexed is the fraction of the other connections that use HTTP/2 or HTTP/3 if the nodes offer
	// them. An upgrade cannot carry these either.
	Multiplexed float64 `json:"multiplexed"`
}

// uncarriedShare returns the fraction of connections that an upgrade cannot carry with the given settings.
func (k Kind) uncarriedShare(e Edge) float64 {
	if !e.Multiplexing {
		return k.NotCarried
	}
	return k.NotCarried + (1-k.NotCarried)*k.Multiplexed
}

// moveShare returns the fraction of clients that move when asked.
func (k Kind) moveShare() float64 { return (1 - k.CannotMove) * (1 - k.MoveMiss) }

// lifetimes returns the mean lifetimes of a connection for each kind of churn.
func (k Kind) lifetimes() [3]time.Duration {
	return [...]time.Duration{k.Session, k.NetworkChange, k.PathReset}
}

// Population is the mix of client kinds in a fleet.
type Population struct {
	Name  string `json:"name"`
	Kinds []Kind `json:"kinds"`
}

// maxKinds limits the length of Population.Kinds so that a node's connection counts fit in
// a small array.
const maxKinds = 4

// Populations holds the built-in mixes of client types. Their failure rates are estimates,
// not measurements of real users, so replace the rates with your own data. The report lists
// the disconnects caused by these failures separately from those caused by hawser.
var Populations = []Population{
	// The "lab" clients are load generators in the cluster's region. They use an SDK over
	// TLS 1.3, and never leave or change networks.
	{"lab", []Kind{{Name: "generator", Share: 1, RTT: regionRTT, RTTSpread: 0.3}}},
	{"mixed", []Kind{webKind(0.45), mobileKind(0.45), serviceKind(0.10)}},
	{"web", []Kind{webKind(1)}},
	{"mobile", []Kind{mobileKind(1)}},
	{"service", []Kind{serviceKind(1)}},
}

// regionRTT is the round-trip time between two availability zones of a cloud region, which
// is usually at most 2 ms.
const regionRTT = 2 * time.Millisecond

// Estimates for all built-in populations except "lab".
const (
	cannotMoveShare = 0.2
	tls12Share      = 0.02
	cbcShare        = 0.05 // of the TLS 1.2 clients; they offer neither AES-GCM nor ChaCha20
	notCarriedShare = tls12Share * cbcShare
	// browserMultiplexed is below 1, because a browser opens a WebSocket over HTTP/2 only in some cases,
	// such as when it already has a connection to the host.
	browserMultiplexed = 0.5
)

func webKind(share float64) Kind {
	return Kind{Name: "web", Share: share, RTT: 30 * time.Millisecond, RTTSpread: 0.6, Session: 25 * time.Minute,
		NetworkChange: 24 * time.Hour, NetworkGap: 3 * time.Second, PathReset: 14 * 24 * time.Hour, MoveMiss: 0.0005,
		CannotMove: cannotMoveShare, NotCarried: notCarriedShare, Multiplexed: browserMultiplexed}
}

func mobileKind(share float64) Kind {
	return Kind{Name: "mobile", Share: share, RTT: 60 * time.Millisecond, RTTSpread: 0.7, Session: 8 * time.Minute,
		NetworkChange: 2 * time.Hour, NetworkGap: 2 * time.Second, PathReset: 4 * 24 * time.Hour, MoveMiss: 0.002,
		CannotMove: cannotMoveShare, NotCarried: notCarriedShare}
}

func serviceKind(share float64) Kind {
	return Kind{Name: "service", Share: share, RTT: regionRTT, RTTSpread: 0.3, PathReset: 90 * 24 * time.Hour,
		CannotMove: cannotMoveShare, NotCarried: notCarriedShare}
}

// PopulationOf returns a copy of the built-in population with the given name.
func PopulationOf(name string) (Population, bool) {
	for _, p := range Populations {
		if p.Name == name {
			p.Kinds = slices.Clone(p.Kinds)
			return p, true
		}
	}
	return Population{}, false
}

// validate returns an error for the first invalid field.
func (p Population) validate() error {
	if len(p.Kinds) == 0 || len(p.Kinds) > maxKinds {
		return fmt.Errorf("fleet: the population has %d client kinds, but must have between 1 and %d",
			len(p.Kinds), maxKinds)
	}
	sum := 0.0
	for _, k := range p.Kinds {
		if err := k.validate(); err != nil {
			return err
		}
		sum += k.Share
	}
	if math.Abs(sum-1) > 1e-6 {
		return fmt.Errorf("fleet: the shares of all client kinds must add up to 1, not %v", sum)
	}
	return nil
}

func (k Kind) validate() error {
	for _, f := range []struct {
		field             string
		value, least, top float64
	}{
		{"share", k.Share, 0, 1},
		{"move_miss", k.MoveMiss, 0, 1},
		{"cannot_move", k.CannotMove, 0, 1},
		{"not_carried", k.NotCarried, 0, 1},
		{"multiplexed", k.Multiplexed, 0, 1},
		{"rtt_spread", k.RTTSpread, 0, 2},
		{"rtt (seconds)", k.RTT.Seconds(), 0, 10},
		{"network_gap (seconds)", k.NetworkGap.Seconds(), 0, 3600},
	} {
		if !(f.value >= f.least && f.value <= f.top) {
			return fmt.Errorf("fleet: kind %q: %s is %v, but must be between %v and %v",
				k.Name, f.field, f.value, f.least, f.top)
		}
	}
	for _, d := range []struct {
		field string
		value time.Duration
	}{{"session", k.Session}, {"network_change", k.NetworkChange}, {"path_reset", k.PathReset}} {
		if d.value != 0 && d.value < 10*time.Second {
			return fmt.Errorf("fleet: kind %q: %s is %v, but must be 0 or at least 10s", k.Name, d.field, d.value)
		}
	}
	return nil
}
