package bench

import (
	"context"
	"fmt"
	"time"

	"hawser/cluster/fabric"
	"hawser/sim/testbed/ledger"
)

// runDeliver publishes a message to every channel through NATS and waits until every client
// has received one. It repeats these steps for the time given by --duration.
func runDeliver(ctx context.Context, s *clusterRun, r *Run) error {
	p, err := fabric.DialPublisher(s.nats, "")
	if err != nil {
		return err
	}
	defer p.Close()
	s.swarm.setScript(func(l *loop) script { return counter{l} })
	s.swarm.forEachLoop(func(l *loop) {
		for _, p := range l.peers {
			p.order = ledger.Sequence{Last: uint64(s.number)}
			p.visit.client.moved = false
		}
	})
	payload := newStampedPayload(s.options.payload)
	if err := s.runRound(ctx, p, payload); err != nil { // warm-up round, not measured
		return err
	}
	s.swarm.takeCounts()
	sum := new(tally)
	use, err := measureCPU(ctx, s.adminMeters(), func() error {
		for began := time.Now(); time.Since(began) < s.options.duration; {
			if err := s.runRound(ctx, p, payload); err != nil {
				return err
			}
			sum.add(s.swarm.takeCounts())
		}
		return nil
	})
	if err != nil {
		return err
	}
	lost, inMoves, err := s.awaitLate(ctx)
	if err != nil {
		return err
	}
	r.add("deliveries_count", float64(sum.received))
	r.add("lost_count", float64(lost))
	r.add("lost_in_moves_count", float64(inMoves))
	r.add("duplicated_count", float64(sum.duplicated))
	r.addCost("server_cpu_ns_per_delivery", use, time.Nanosecond, sum.received)
	return s.addWeight(ctx, r)
}

// awaitLate waits up to socketTimeout for outstanding messages. It does not wait for
// clients that moved to another node. The first result is the total number of missing
// messages. The second result counts only the messages missed by clients that moved.
func (s *clusterRun) awaitLate(ctx context.Context) (lost, inMoves int, err error) {
	_, err = s.swarm.await(ctx, 0, socketTimeout, func() int {
		lost, inMoves = s.swarm.lossBreakdown(s.number)
		return inMoves - lost
	})
	return lost, inMoves, err
}

// lateMessage is how long runRound waits for the next delivery before giving up. Without
// this timeout, runRound could hang, because a client that changes nodes can miss a message
// on a channel without history.
const lateMessage = time.Second

// runRound publishes one message to each channel. It returns when every client has received
// a message or when deliveries have stopped.
func (s *clusterRun) runRound(ctx context.Context, p *fabric.Publisher, payload []byte) error {
	putStamp(payload, s.number, s.swarm.now())
	s.number++
	for i := range min(s.options.channels, s.options.conns) {
		if err := p.Publish("demo", s.options.channel(i), payload); err != nil {
			return fmt.Errorf("bench: publish: %w", err)
		}
	}
	flush, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	if err := p.Flush(flush); err != nil {
		return fmt.Errorf("bench: publish: %w", err)
	}
	for got, since := 0, time.Now(); got < s.options.conns && time.Since(since) < lateMessage; {
		if now := s.swarm.receivedCount(); now > got {
			got, since = now, time.Now()
		}
		if err := pause(ctx, 200*time.Microsecond); err != nil {
			return err
		}
	}
	return nil
}
