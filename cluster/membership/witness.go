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

// A canary that comes back proves that there is a NATS, and not that it is the
// others': a node that was started without their nats.url delivers only what is
// published to its own. So a start asks others on the peer port whether they hear
// it over NATS, before it joins or registers, until the first of them does. From
// then on heartbeats show it.

// subjectHere is where a node answers its witnesses: here.<node>.
const subjectHere = "here."

const (
	maxWitnesses = 5 // are asked at a time
	// witnessWait bounds asking them. It passes when none hears this node and one
	// of them does not answer at all.
	witnessWait = 1500 * time.Millisecond
	// hearWait is how long a witness tries to hear a node: servers of a NATS
	// cluster that start together take a moment to find each other.
	hearWait  = time.Second
	hearPause = 50 * time.Millisecond // between two of its questions
)

// ErrUnheard is for the moment in which a restart has not asked yet.
var ErrUnheard = errors.New("node: has yet to see whether the others hear it over NATS")

// listenHere answers the witnesses of this node, until stop.
func (m *Member) listenHere() (stop func(), err error) {
	return m.fabric.Listen(subjectHere+m.Self, "", func(_ string, _ []byte, reply func([]byte)) { reply(nil) })
}

// serveHears answers another node whether this one hears it over NATS: 204 yes, 410
// no. 503: this one cannot vouch, since NATS does not carry here, or this start is
// not in the ring, perhaps for the very same reason.
func (m *Member) serveHears(w http.ResponseWriter, r *http.Request) {
	ctx, cancel := context.WithTimeout(r.Context(), hearWait)
	defer cancel()
	for {
		_, err := m.fabric.Ask(ctx, subjectHere+askingNode(r), nil)
		if err == nil {
			w.WriteHeader(http.StatusNoContent)
			return
		}
		if e := new(status.Error); errors.As(err, &e) && e.Code == status.CodeTimeout {
			http.Error(w, "the node listens there, and is slow", http.StatusServiceUnavailable)
			return
		}
		if !ticks.Sleep(ctx, hearPause) {
			break
		}
	}
	if m.canVouch() {
		http.Error(w, "not heard over NATS", http.StatusGone)
	} else {
		http.Error(w, "no witness", http.StatusServiceUnavailable)
	}
}

// canVouch reports whether this node's view of NATS is reliable: it is registered,
// or has founded the cluster and is alone, and its own canary comes back.
func (m *Member) canVouch() bool {
	return (m.registered.Load() || m.isAloneAsFounder()) && m.fabric.Ready() == nil
}

func (m *Member) isAloneAsFounder() bool { return m.cfg.founds() && len(m.Others()) == 0 }

// askHears asks a node whether it hears this one over NATS, and returns its
// answer's status; 0 when there is none.
func (m *Member) askHears(ctx context.Context, node string) (status int) {
	answer, err := m.requestPeer(ctx, http.MethodGet, node, pathHears, nil)
	if err != nil {
		return 0
	}
	defer answer.Body.Close()
	_, _ = io.Copy(io.Discard, answer.Body) // the connection serves again
	return answer.StatusCode
}

// checkHeard asks some of others, and returns an error when one of them does not
// hear this start and none does. Where none can say it returns nil: a node that is
// cut off, or alone, goes on.
func (m *Member) checkHeard(ctx context.Context, others []string) error {
	if m.heard.Load() || !m.fabric.Connected() { // without a link there is nothing to find out yet
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	var asking sync.WaitGroup
	var heard atomic.Bool
	var deaf atomic.Pointer[string]
	for i, of := range rand.Perm(len(others)) {
		if i == maxWitnesses {
			break
		}
		asking.Go(func() {
			switch m.askHears(ctx, others[of]) {
			case http.StatusNoContent:
				heard.Store(true)
				cancel() // one is enough
			case http.StatusGone:
				deaf.Store(&others[of])
			}
		})
	}
	asking.Wait()
	m.heard.Store(heard.Load())
	if by := deaf.Load(); by != nil && !heard.Load() {
		err := fmt.Errorf("node: %s does not hear this node over NATS: give both the same nats.url, or nats.routes to each other, and restart this one", *by)
		m.apart.Store(&err)
		return err
	}
	m.apart.Store(nil)
	return nil
}

// checkHeardByRing is checkHeard with the others of the ring.
func (m *Member) checkHeardByRing(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, witnessWait)
	defer cancel()
	return m.checkHeard(ctx, m.Others())
}

// checkHeardBySeed is checkHeard for a node that has no ring: it asks one of
// cluster.join.
func (m *Member) checkHeardBySeed(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	for _, seed := range m.seeds() {
		if h, err := m.askHello(ctx, seed); err == nil && h.Node != m.Self {
			m.hintPeer(h.Node, h.PeerAddr)
			return m.checkHeard(ctx, []string{h.Node})
		}
	}
	return nil // the join says what is wrong
}

// awaitHeard goes on asking after the node got into the ring, when no other was
// there to say, until one hears it or ctx ends.
func (m *Member) awaitHeard(ctx context.Context) {
	apart := m.log.New(conditions.Kind{Began: "in the ring, and not on the NATS of the others", Over: "on the NATS of the others",
		Level: slog.LevelError, Grace: conditions.DefaultGrace}, "node", m.Self)
	for !m.heard.Load() && !m.isAloneAsFounder() {
		if !ticks.Sleep(ctx, RetryEvery) {
			return
		}
		apart.Report(m.checkHeardByRing(ctx))
	}
}
