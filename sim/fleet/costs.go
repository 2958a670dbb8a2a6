package fleet

import (
	"time"

	"hawser/edge/client/machine"
	"hawser/proto/support/backoff"
)

// Costs holds the timings that the model assumes. Each value is a benchmark result, a
// constant from the production code, or an estimate.
type Costs struct {
	// Handshake is the CPU time for one connection from accept to subscription, including a
	// full TLS 1.3 handshake. The default is the figure in the section "One server with TLS" of
	// deploy/manual/reference/benchmarks.md and sim/BENCHMARKS.md. TestCostsMatchBenchmarks compares them.
	Handshake time.Duration `json:"handshake_ns"`
	// Resume is the additional CPU time for resuming a session. The default is the
	// difference between a reconnect and a new connection in the section "Resuming a session" of the
	// benchmarks. That benchmark does not use TLS, but the difference involves no TLS work.
	Resume time.Duration `json:"resume_ns"`
	// Subscribe is the CPU time of a subscription on the client's node, and
	// SubscribeOnCore is its CPU time on each core node. CoreFailover is the time until delivery
	// resumes after the process of a core node has died. The defaults come from the section
	// "Large cluster" of the benchmarks. Each CPU time is the higher of those with and without history.
	Subscribe       time.Duration `json:"subscribe_ns"`
	SubscribeOnCore time.Duration `json:"subscribe_on_core_ns"`
	CoreFailover    time.Duration `json:"core_failover_ns"`
	// CoreTimeout is how long a node takes to notice that the machine of its core node has failed.
	// The default of 6 s is the wait of a node with 80,000 channels.
	CoreTimeout time.Duration `json:"core_timeout_ns"`
	// Busy is the fraction of a node's CPU time spent delivering publications to
	// subscribers. The default of 0.3 is an estimate.
	Busy float64 `json:"busy"`
	// RoundTrips is the number of network round trips in a connection attempt. It covers
	// the TCP handshake, the TLS 1.3 handshake, the WebSocket upgrade and the connect
	// command.
	RoundTrips int `json:"round_trips"`
	// PeerRTT is the round-trip time between nodes. It is added to each step of
	// establishing a relayed connection. The default of 0.5 ms is an estimate for a single
	// region.
	PeerRTT time.Duration `json:"peer_rtt_ns"`
	// RelayTimeout is how long an entry node waits for an unresponsive home node. The
	// default matches edge/transport.
	RelayTimeout time.Duration `json:"relay_timeout_ns"`
	// ProbeTimeout is how long the failure detector waits for a node to answer a direct
	// probe. Vote is how long a voter spends probing a node that is suspected of having
	// failed (three probes of 300 ms). The defaults match cluster/detector.
	ProbeTimeout time.Duration `json:"probe_timeout_ns"`
	Vote         time.Duration `json:"vote_ns"`
	// Restart is the time from when a node's process exits until the node rejoins the ring.
	// Repair is the corresponding time after a machine failure or a crash of a new release.
	// The defaults of 5 s and 10 minutes are estimates.
	Restart time.Duration `json:"restart_ns"`
	Repair  time.Duration `json:"repair_ns"`
	// EchoRTT is the median round-trip time of the test messages that a node sends through
	// NATS to measure latency. EchoSpread is the standard deviation of log(round-trip
	// time). The defaults match the tests in cluster/health.
	EchoRTT    time.Duration `json:"echo_rtt_ns"`
	EchoSpread float64       `json:"echo_spread"`
	// BackoffFirst and BackoffMost define the SDKs' exponential backoff with full jitter:
	// rand(0, min(BackoffMost, BackoffFirst × 2ⁿ)).
	BackoffFirst time.Duration `json:"backoff_first_ns"`
	BackoffMost  time.Duration `json:"backoff_most_ns"`
	// RetryAfter is the minimum time that a client waits before reconnecting after the
	// server closes its connection. The default matches actors.DefaultRetryAfter.
	RetryAfter time.Duration `json:"retry_after_ns"`
}

// DefaultCosts returns the costs for this version of hawser.
func DefaultCosts() Costs {
	return Costs{
		Handshake:       470 * time.Microsecond,
		Resume:          40 * time.Microsecond,
		Subscribe:       63 * time.Microsecond,
		SubscribeOnCore: 42 * time.Microsecond,
		CoreFailover:    23 * time.Second,
		CoreTimeout:     6 * time.Second,
		Busy:            0.3,
		RoundTrips:      4,
		PeerRTT:         500 * time.Microsecond,
		RelayTimeout:    2 * time.Second,
		ProbeTimeout:    500 * time.Millisecond,
		Vote:            900 * time.Millisecond,
		Restart:         5 * time.Second,
		Repair:          10 * time.Minute,
		EchoRTT:         time.Millisecond,
		EchoSpread:      0.3,
		BackoffFirst:    machine.BackoffFirst,
		BackoffMost:     machine.BackoffMost,
		RetryAfter:      time.Second,
	}
}

// handshakeTime returns the interval at which a node completes queued handshakes.
func (c *Config) handshakeTime(resumes bool) time.Duration {
	// Handshake includes one subscription.
	each := c.Costs.Handshake + time.Duration(c.Subscriptions-1)*c.Costs.Subscribe
	if resumes {
		each += c.Costs.Resume
	}
	return c.elapsed(each)
}

// elapsed returns how long a node needs for the given CPU time, besides delivering publications.
func (c *Config) elapsed(cpu time.Duration) time.Duration {
	return time.Duration(float64(cpu) / (c.Cores * (1 - c.Costs.Busy)))
}

// backoff returns the maximum time that a client waits after n consecutive failed attempts.
func (c Costs) backoff(n int) time.Duration {
	const maxDoublings = 6
	reconnect := backoff.Policy{First: c.BackoffFirst, Max: c.BackoffMost}
	return reconnect.Delay(min(n, maxDoublings))
}
