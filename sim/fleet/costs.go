package fleet

import (
	"time"

	"hawser/edge/client/machine"
)

// Costs are what the model takes from measurements of this repository. A
// number without a benchmark is a rule of the code, or says that it is
// judgement.
type Costs struct {
	// Handshake is the CPU of one connection from accept to subscribed. 204 µs
	// without TLS: the cost of a new connection in deploy/manual/reference/benchmarks.md.
	Handshake time.Duration `json:"handshake_ns"`
	// Resume is what a resume costs on top. 67 µs: the same table has 271 µs
	// for a resumed connection.
	Resume time.Duration `json:"resume_ns"`
	// Busy is the share of a node's CPU that fan-out takes. 0.3: judgement.
	Busy float64 `json:"busy"`
	// RoundTrips of an attempt: TCP, TLS 1.3, upgrade, connect.
	RoundTrips int `json:"round_trips"`
	// PeerRTT is one round trip between nodes, added to each step of a relayed
	// client. 0.5 ms: judgement, for one region.
	PeerRTT time.Duration `json:"peer_rtt_ns"`
	// RelayTimeout is how long an entry waits for a home that does not answer:
	// edge.Config.RelayTimeout.
	RelayTimeout time.Duration `json:"relay_timeout_ns"`
	// ProbeTimeout and Vote are how long a direct probe waits, and how long a
	// voter probes a suspect: control.DefaultProbeTimeout, and three probes of
	// 300 ms, cluster/DESIGN.md.
	ProbeTimeout time.Duration `json:"probe_timeout_ns"`
	Vote         time.Duration `json:"vote_ns"`
	// Restart is a process' way from its end to its place in the ring, Repair a
	// machine's. 5 s and 10 min: judgement.
	Restart time.Duration `json:"restart_ns"`
	Repair  time.Duration `json:"repair_ns"`
	// EchoRTT and EchoSpread are the round trips of a node's echoes through NATS:
	// median and σ of the logarithm, as in the tests of cluster/health.
	EchoRTT    time.Duration `json:"echo_rtt_ns"`
	EchoSpread float64       `json:"echo_spread"`
	// BackoffFirst and BackoffMost are the SDKs' full jitter: rand(0,
	// min(most, first × 2ⁿ)).
	BackoffFirst time.Duration `json:"backoff_first_ns"`
	BackoffMost  time.Duration `json:"backoff_most_ns"`
	// AtOnce is the jitter of the first try after a connection that was well,
	// where the server asked for no delay.
	AtOnce time.Duration `json:"at_once_ns"`
	// RetryAfter is how long clients wait at least after a coded close:
	// actors.DefaultRetryAfter.
	RetryAfter time.Duration `json:"retry_after_ns"`
}

// DefaultCosts is the calibration of this version.
func DefaultCosts() Costs {
	return Costs{
		Handshake:    204 * time.Microsecond,
		Resume:       67 * time.Microsecond,
		Busy:         0.3,
		RoundTrips:   4,
		PeerRTT:      500 * time.Microsecond,
		RelayTimeout: 2 * time.Second,
		ProbeTimeout: 500 * time.Millisecond,
		Vote:         900 * time.Millisecond,
		Restart:      5 * time.Second,
		Repair:       10 * time.Minute,
		EchoRTT:      time.Millisecond,
		EchoSpread:   0.3,
		BackoffFirst: machine.BackoffFirst,
		BackoffMost:  machine.BackoffMost,
		AtOnce:       machine.AtOnce,
		RetryAfter:   time.Second,
	}
}

// backoff is the ceiling of a client's wait after n failures in a row.
func (c Costs) backoff(n int) time.Duration {
	return min(c.BackoffMost, c.BackoffFirst<<min(n, 6))
}
