package bench

import (
	"context"
	"errors"
	"fmt"
	"math"
	"strconv"
	"strings"
)

// staller is a socket that can stop reading and still detect that the server has closed the
// connection. Only pollSocket implements this interface.
type staller interface {
	// stall permanently stops reading from the socket. It is called with loop.mu held.
	stall() error
}

// maxStall is the highest percentage of clients that may stop reading. The benchmark
// measures the remaining clients.
const maxStall = 50

// stallShare returns the percentage specified by --stall, or 0 if the flag is not set.
func (o options) stallShare() (float64, error) {
	if o.stall == "" {
		return 0, nil
	}
	digits, ok := strings.CutSuffix(o.stall, "%")
	share, err := strconv.ParseFloat(digits, 64)
	if !ok || err != nil || !(share > 0 && share <= maxStall) {
		return 0, fmt.Errorf("--stall %q: must be a percentage greater than 0%% and at most %d%%, such as 1%%", o.stall, maxStall)
	}
	return share, nil
}

func (o options) validateStall() error {
	share, err := o.stallShare()
	switch {
	case err != nil:
		return err
	case share == 0:
		return nil
	case o.conns < 2:
		return fmt.Errorf("--stall %s: requires at least 2 connections", o.stall)
	case !pollOffered || o.engine == "goroutine":
		return errors.New("--stall: requires --engine poll, which is only available on Linux")
	}
	return nil
}

// stallCount returns the number of connections that should stop reading. The result is at
// least 1 and less than the total number of connections.
func (o options) stallCount() int {
	share, err := o.stallShare()
	if err != nil {
		panic(fmt.Sprintf("bench: stallers called before validate: %v", err))
	}
	return min(int(math.Ceil(float64(o.conns)*share/100)), o.conns-1)
}

// measureStalled repeats a measurement while some clients have stopped reading, and reports
// how the latency of the other clients changes. It then replaces the stalled clients, so
// that the measurement of the next burst size starts from the same state.
func (f *fanout) measureStalled(ctx context.Context, burst int, healthy Run) (Run, error) {
	n := f.options.stallCount()
	if err := f.swarm.stall(n); err != nil {
		return Run{}, err
	}
	f.stalled = n
	r, err := f.measure(ctx, burst)
	f.stalled = 0
	if err != nil {
		return Run{}, err
	}
	r.Case += ", " + f.options.stall + " stalled"
	for _, quantile := range []string{"p50", "p99"} {
		without, _ := healthy.value("delivery_" + quantile + "_ms")
		with, _ := r.value("delivery_" + quantile + "_ms")
		if without > 0 {
			r.add("delivery_"+quantile+"_stall_ratio", with/without)
		}
	}
	return r, f.swarm.replaceStalled(ctx, n, f.number)
}

// stall makes n subscribed clients stop reading. They are spread evenly over the event
// loops.
func (s *swarm) stall(n int) error {
	var err error
	// A loop may have fewer clients than its share, so later rounds distribute the remainder.
	for previous := 0; n > 0 && n != previous; {
		previous = n
		for i, l := range s.loops {
			share := max(1, n/(len(s.loops)-i))
			l.mu.Lock()
			for _, p := range l.peers {
				if n > 0 && share > 0 && p.phase == ready {
					err = errors.Join(err, l.stall(p))
					share--
					n--
				}
			}
			l.mu.Unlock()
		}
	}
	return err
}

// stall makes a subscribed client stop reading. The caller must hold mu.
func (l *loop) stall(p *peer) error {
	l.tally.ready--
	p.phase = stalled
	return p.socket.(staller).stall()
}

// replaceStalled closes the stalled peers and dials n new peers. The new peers expect their
// first message to have the given sequence number. replaceStalled must not be called while
// messages are in flight.
func (s *swarm) replaceStalled(ctx context.Context, n int, number uint32) error {
	s.forEachLoop(func(l *loop) {
		for _, p := range l.peers {
			if p.phase == stalled {
				l.closePeer(p)
			}
		}
	})
	first := s.dialed
	if _, err := s.join(ctx, n, sameChannel(fanoutChannel)); err != nil {
		return err
	}
	s.forEachLoop(func(l *loop) {
		for _, p := range l.peers {
			if p.index >= first {
				p.order.Last = uint64(number)
			}
		}
	})
	return nil
}
