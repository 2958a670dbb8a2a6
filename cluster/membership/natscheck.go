package membership

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"hawser/cluster/fabric/status"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
)

// A successful canary (a test message that a node sends to itself) proves that the node is
// connected to NATS. It does not prove that the other nodes use the same NATS system. A
// node that was started with a different nats.url delivers only the messages that are
// published on its own NATS server.
//
// A node therefore runs a NATS check before it joins or registers. It contacts other nodes
// on their peer ports and asks whether they can reach it over NATS. After the first
// positive response, heartbeats are used to verify connectivity instead.

// subjectHere is the prefix of the subject "here.<node>". A node responds to NATS checks on
// that subject.
const subjectHere = "here."

const (
	maxNATSCheckers = 5 // maximum number of nodes that are asked whether they can reach this node over NATS
	// natsCheckTimeout is the timeout for one NATS check. It expires only if none of the
	// other nodes can reach this node and at least one of them does not respond.
	natsCheckTimeout = 1500 * time.Millisecond
	// pingTimeout is how long a node keeps trying to reach another node that has requested
	// a NATS check. NATS servers that start together need a moment to discover each other.
	pingTimeout    = time.Second
	pingRetryDelay = 50 * time.Millisecond // delay between attempts to reach a node over NATS
)

// ErrNATSUnverified is the error that a restarted node reports until it has checked that
// other nodes can reach it over NATS.
var ErrNATSUnverified = errors.New("node: this node has not yet checked that other nodes can reach it over NATS")

// listenHere responds to NATS checks that are addressed to this node, until the returned
// stop function is called.
func (m *Member) listenHere() (stop func(), err error) {
	return m.fabric.Listen(subjectHere+m.Self, "", func(_ string, _ []byte, reply func([]byte)) { reply(nil) })
}

// serveHears checks whether this node can reach the calling node over NATS. It responds
// with 204 if the caller is reachable and with 410 if not. It responds with 503 if the
// result is inconclusive. That happens, for example, if this node is disconnected from NATS
// or is not in the ring.
func (m *Member) serveHears(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), pingTimeout)
	defer cancel()
	for {
		_, err := m.fabric.Ask(ctx, subjectHere+callingNode(r), nil)
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		if e := new(status.Error); errors.As(err, &e) && e.Code == status.CodeTimeout {
			http.Error(w, "the NATS request to the calling node timed out", http.StatusServiceUnavailable)
			return
		}
		if !ticks.Sleep(ctx, pingRetryDelay) {
			break
		}
	}
	if m.canVerifyNATS() {
		http.Error(w, "the calling node is unreachable over NATS", http.StatusGone)
	} else {
		http.Error(w, "this node cannot verify NATS connectivity", http.StatusServiceUnavailable)
	}
}

// canVerifyNATS reports whether this node's own NATS connection is known to be correct. If
// it is, a failure to reach another node over NATS can be blamed on the other node. Two
// conditions must be met. First, this node's test message (canary) must get through NATS.
// Second, this node must either be registered or have bootstrapped a cluster that has no
// other nodes yet.
func (m *Member) canVerifyNATS() bool {
	isMember := m.registered.Load() || m.isAloneAsFounder()
	return isMember && m.fabric.Ready() == nil
}

func (m *Member) isAloneAsFounder() bool { return m.cfg.bootstrapsAlone() && len(m.Others()) == 0 }

// requestNATSCheck asks a node whether it can reach this node over NATS. It returns the
// HTTP status code, or 0 if there was no response.
func (m *Member) requestNATSCheck(ctx context.Context, node string) (status int) {
	answer, err := m.requestPeer(ctx, http.MethodGet, node, pathHears, nil)
	if err != nil {
		return 0
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, answer.Body) // allows the connection to be reused
	return answer.StatusCode
}

// checkNATS asks a random sample of the given nodes whether they can reach this node over
// NATS. It returns an error if none of them succeeds and at least one reports a definite
// failure. If all results are inconclusive, it returns nil so that an isolated node can
// still start.
func (m *Member) checkNATS(ctx context.Context, others []string) error {
	if m.natsVerified.Load() || !m.fabric.Connected() { // the check is meaningless until NATS is connected
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var requests sync.WaitGroup
	var heard atomic.Bool
	var unreachableFrom atomic.Pointer[string]
	for i, of := range rand.Perm(len(others)) {
		if i == maxNATSCheckers {
			break
		}
		requests.Go(func() {
			switch m.requestNATSCheck(ctx, others[of]) {
			case http.StatusNoContent:
				heard.Store(true)
				cancel() // it is enough that one node can reach this node
			case http.StatusGone:
				unreachableFrom.Store(&others[of])
			}
		})
	}
	requests.Wait()
	m.natsVerified.Store(heard.Load())
	if by := unreachableFrom.Load(); by != nil && !heard.Load() {
		err := fmt.Errorf("node: %s cannot reach this node over NATS; check that both nodes use the same NATS "+
			"password and the same NATS cluster%s, then restart this node", *by, m.natsClusterKey())
		m.natsCheckErr.Store(&err)
		return err
	}
	m.natsCheckErr.Store(nil)
	return nil
}

// natsClusterKey returns the setting that selects this node's NATS cluster, in parentheses, or "" if the
// node finds it by itself.
func (m *Member) natsClusterKey() string {
	switch {
	case m.cfg.HasNATSRoutes:
		return " (nats.routes)"
	case m.record.GetNatsRoute() == "":
		return " (nats.url)"
	}
	return ""
}

// checkNATSWithRing checks that the other nodes in the ring can reach this node over NATS.
func (m *Member) checkNATSWithRing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, natsCheckTimeout)
	defer cancel()
	return m.checkNATS(ctx, m.Others())
}

// checkNATSWithSeed checks that a seed node can reach this node over NATS. It is used
// before this node has received the ring.
func (m *Member) checkNATSWithSeed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	for _, seed := range m.seedURLs() {
		if h, err := m.requestHello(ctx, seed); err == nil && h.Node != m.Self {
			m.hintPeer(h.Node, h.PeerAddr)
			return m.checkNATS(ctx, []string{h.Node})
		}
	}
	return nil // the join request will report that no seed node is reachable
}

// awaitNATSVerified repeats the NATS check until the check succeeds or ctx is done. This is
// needed if the node entered the ring while no other node could run the check.
func (m *Member) awaitNATSVerified(ctx context.Context) {
	apart := m.log.New(conditions.Kind{
		Began: "this node is in the ring, but other nodes cannot reach it over NATS",
		Over:  "other nodes can now reach this node over NATS",
		Level: slog.LevelError,
		Grace: conditions.DefaultGrace,
	}, "node", m.Self)
	for !m.natsVerified.Load() && !m.isAloneAsFounder() {
		if !ticks.Sleep(ctx, RetryEvery) {
			return
		}
		apart.Report(m.checkNATSWithRing(ctx))
	}
}
