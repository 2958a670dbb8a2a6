package bench

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/sim/bench/server"
)

// scenario is a benchmark that runs against a single server.
type scenario struct {
	name string
	help string
	run  func(ctx context.Context, t *target, o options) ([]Run, error)
}

// scenarios lists the single-server benchmarks in the order that `bench all` runs them.
var scenarios = []scenario{
	{"connect", "Measure the connection rate and the time from dial to subscription", runConnect},
	{"idle", "Measure the memory used by an idle connection, before and after traffic", runIdle},
	{"fanout", "Measure the delivery of publications to all connections, in bursts", runFanout},
	{"echo", "Measure the round trip of a publication to the client's own channel", runEcho},
}

// sameChannel returns a function that assigns the same channel to every peer.
func sameChannel(name string) func(int) string { return func(int) string { return name } }

// ownChannel assigns a separate channel to each peer.
func ownChannel(index int) string { return "bench.echo." + strconv.Itoa(index) }

func runConnect(ctx context.Context, t *target, o options) ([]Run, error) {
	s, err := newSwarm(t.swarmConfig(o))
	if err != nil {
		return nil, err
	}
	defer t.closeSwarm(s)
	begin := s.now()
	before, after, known, err := t.measureUsage(ctx, func() error {
		return s.connect(ctx, o.conns, o.rate, sameChannel("bench.connect"))
	})
	if err != nil {
		return nil, err
	}
	took := s.now() - begin
	sum := s.takeCounts()
	if sum.joined == 0 {
		return nil, fmt.Errorf("%w: %w", errNoneJoined, sum.firstError)
	}
	r := Run{Target: t.name, Scenario: "connect", Conns: o.conns}
	r.add("connections_per_second", float64(sum.joined)/took.Seconds())
	r.add("failed_count", float64(sum.failed))
	r.addLatency("subscribed", &sum.joins)
	r.addCPU(before, after, known, time.Microsecond, "server_cpu_us_per_connection", sum.joined)
	return []Run{r}, nil
}

func runIdle(ctx context.Context, t *target, o options) ([]Run, error) {
	if err := warmUp(ctx, t, o); err != nil {
		return nil, err
	}
	s, err := newSwarm(t.swarmConfig(o))
	if err != nil {
		return nil, err
	}
	defer t.closeSwarm(s)
	if t.tls != nil { // otherwise, memory that the server releases after its start is credited to the connections
		t.meter.Collect(ctx)
		if err := waitForStableRSS(ctx, t.meter); err != nil {
			return nil, err
		}
	}
	t.meter.Collect(ctx)
	before, after, known, err := t.measureUsage(ctx, func() error {
		if _, err := s.join(ctx, o.conns, sameChannel("bench.idle")); err != nil {
			return err
		}
		t.meter.Collect(ctx)
		if err := waitForStableRSS(ctx, t.meter); err != nil {
			return err
		}
		t.meter.Collect(ctx)
		return pause(ctx, min(settleReturn, settleQuiet))
	})
	if err != nil {
		return nil, err
	}
	if !known {
		return nil, server.ErrNoMeter
	}
	if ended := s.takeCounts().failed; ended > 0 {
		return nil, fmt.Errorf("bench: %d idle connections were closed", ended)
	}
	r := Run{Target: t.name, Scenario: "idle", Conns: o.conns}
	per := func(name string, before, after int64) {
		r.add(name+"_bytes_per_connection", float64(after-before)/float64(o.conns))
	}
	per("rss", before.RSS, after.RSS)
	if before.Go {
		per("user", before.User(), after.User())
		per("heap", before.Heap, after.Heap)
		per("stack", before.Stack, after.Stack)
		per("runtime", before.Runtime, after.Runtime)
	}
	if t.child != nil { // another server might not allow the benchmark to publish
		used, err := measureAfterTraffic(ctx, t, o, s, "bench.idle")
		if err != nil {
			return []Run{r}, err
		}
		per("rss_after_traffic", before.RSS, used.RSS)
	}
	return []Run{r}, nil
}

// settleQuiet is how long the resident set size must go without decreasing before it is
// considered stable. The value must exceed 10 s, because JetStream caches journal writes
// for 10 s after a burst of connections (CacheExpire in nats-server). That cache uses up to
// 4 MB regardless of the number of connections. Tests shorten settleQuiet.
var settleQuiet = 13 * time.Second

const (
	settleTimeout  = 30 * time.Second // maximum wait, even if memory usage is still decreasing
	settleInterval = 2 * time.Second  // polling is infrequent because each /metrics request creates garbage
	settleReturn   = 3 * time.Second  // time for Go to return freed memory to the OS
)

// waitForStableRSS waits until the server's resident set size stops decreasing, so that
// garbage created while connecting is not attributed to idle connections. If the server
// does not release any memory, the function returns after settleQuiet.
func waitForStableRSS(ctx context.Context, m server.Meter) error {
	look := min(settleInterval, settleQuiet)
	ticker := time.NewTicker(look)
	defer ticker.Stop()
	var least int64
	for waited, quiet := time.Duration(0), time.Duration(0); waited < settleTimeout && quiet < settleQuiet; waited += look {
		u, err := m.Read(ctx)
		if errors.Is(err, server.ErrNoMeter) {
			return nil
		} else if err != nil {
			return err
		}
		if quiet += look; least == 0 || u.RSS < least-least/100 {
			least, quiet = u.RSS, 0
		}
		select {
		case <-ctx.Done():
			return context.Cause(ctx)
		case <-ticker.C:
		}
	}
	return nil
}

// warmUp triggers the server's one-time allocations so that they are not attributed to
// connections. These allocations include pools, shards and the channel's NATS subscription.
// warmUp opens only a few connections, because leftover memory would make later connections
// appear cheaper.
func warmUp(ctx context.Context, t *target, o options) error {
	o.conns = min(o.conns, 16)
	s, err := newSwarm(t.swarmConfig(o))
	if err != nil {
		return err
	}
	defer t.closeSwarm(s)
	_, err = s.join(ctx, o.conns, sameChannel("bench.idle"))
	return err
}

// counter is a message handler that records the latency of publications and whether they
// arrive in order.
type counter struct{ loop *loop }

func (c counter) handlePublication(p *peer, data []byte) { c.loop.recordStamp(p, data) }
func (c counter) handleError(*peer, *clientv1.Error)     {}

func runFanout(ctx context.Context, t *target, o options) ([]Run, error) {
	s, err := newSwarm(t.swarmConfig(o))
	if err != nil {
		return nil, err
	}
	defer t.closeSwarm(s)
	if _, err := s.join(ctx, o.conns, sameChannel(fanoutChannel)); err != nil {
		return nil, err
	}
	publisher, err := t.publisher(ctx, o, fanoutChannel)
	if err != nil {
		return nil, err
	}
	defer publisher.close()
	s.setScript(func(l *loop) script { return counter{l} })
	f := &fanout{target: t, options: o, swarm: s, publisher: publisher, payload: newStampedPayload(o.payload)}
	if _, err := f.runRound(ctx, o.bursts[0]); err != nil { // warm-up round, not measured
		return nil, err
	}
	s.takeCounts()
	var runs []Run
	for _, burst := range o.bursts {
		r, err := f.measure(ctx, burst)
		if err != nil {
			return runs, err
		}
		runs = append(runs, r)
		if o.stall == "" {
			continue
		}
		r, err = f.measureStalled(ctx, burst, r)
		if err != nil {
			return runs, err
		}
		runs = append(runs, r)
	}
	return runs, nil
}

const fanoutChannel = "bench.fanout"

// fanout holds the state of the fanout scenario, which publishes in rounds. Each round
// sends a burst of messages and waits until every client has received them.
type fanout struct {
	target    *target
	options   options
	swarm     *swarm
	publisher publisher
	payload   []byte
	number    uint32 // sequence number of the next message
	stalled   int    // number of clients that have stopped reading
}

// measure repeatedly publishes bursts of the given size for --duration and returns the
// results.
func (f *fanout) measure(ctx context.Context, burst int) (Run, error) {
	lostBefore := f.swarm.lostCount(f.number)
	messages, stuck := 0, false
	var took time.Duration
	sum := new(tally)
	before, after, known, err := f.target.measureUsage(ctx, func() error {
		begin := f.swarm.now() // exclude the time spent reading the server's resource usage
		defer func() { took = f.swarm.now() - begin }()
		for f.swarm.now()-begin < f.options.duration && !stuck {
			complete, err := f.runRound(ctx, burst)
			if err != nil {
				return err
			}
			stuck = !complete
			messages += burst
			sum.add(f.swarm.takeCounts())
			sum.ready = 0
		}
		return nil
	})
	if err != nil {
		return Run{}, err
	}
	deliveries := int(sum.deliveries.Total())
	r := Run{Target: f.target.name, Scenario: "fanout", Case: "burst " + strconv.Itoa(burst), Conns: f.options.conns}
	r.add("messages_count", float64(messages))
	r.add("deliveries_count", float64(deliveries))
	r.add("lost_count", float64(f.swarm.lostCount(f.number)-lostBefore))
	r.add("duplicated_count", float64(sum.duplicated))
	r.add("reordered_count", float64(sum.reordered))
	r.add("failed_count", float64(sum.failed)) // the number of failed connections, not of failed messages
	r.add("deliveries_per_second", float64(deliveries)/took.Seconds())
	r.addLatency("delivery", &sum.deliveries)
	r.addCPU(before, after, known, time.Nanosecond, "server_cpu_ns_per_delivery", deliveries)
	if f.stalled > 0 {
		r.add("stalled_count", float64(f.stalled))
		r.add("stalled_reset_count", float64(sum.cut))
	}
	return r, nil
}

// runRound publishes one burst and waits for its delivery. It returns false if some
// messages did not arrive within --loss-timeout.
func (f *fanout) runRound(ctx context.Context, burst int) (complete bool, err error) {
	want := 0
	f.swarm.forEachLoop(func(l *loop) { want += l.tally.ready * burst })
	if want == 0 {
		return false, errors.New("bench: the server closed all connections")
	}
	for range burst {
		putStamp(f.payload, f.number, f.swarm.now())
		f.number++
		if err := f.publisher.publish(f.payload); err != nil {
			return false, fmt.Errorf("bench: publish: %w", err)
		}
	}
	flush, cancel := context.WithTimeout(ctx, socketTimeout)
	defer cancel()
	if err := f.publisher.flush(flush); err != nil {
		return false, fmt.Errorf("bench: publish: %w", err)
	}
	return f.swarm.awaitReceived(ctx, want, f.options.tolerance)
}

// awaitReceived waits until the given number of publications have arrived since the last
// call to takeCounts.
func (s *swarm) awaitReceived(ctx context.Context, want int, most time.Duration) (bool, error) {
	return s.await(ctx, want, most, s.receivedCount)
}

// await waits until the result of the count callback reaches the given value. It returns
// false if the timeout expires first.
func (s *swarm) await(ctx context.Context, want int, most time.Duration, count func() int) (bool, error) {
	for begin := s.now(); count() < want; {
		if s.now()-begin > most {
			return false, nil
		}
		if err := pause(ctx, 200*time.Microsecond); err != nil {
			return false, err
		}
	}
	return true, nil
}

// echo is the message handler of the echo scenario.
type echo struct {
	loop    *loop
	closed  bool   // if true, send the next message only after the previous message is echoed
	payload []byte // guarded by loop.mu, like all fields of echo
	stopped bool
	echoes  int
}

// send publishes a peer's next message, using the time at which the message was due as its
// timestamp. It returns false if the scenario has stopped or the peer is not subscribed.
func (e *echo) send(p *peer, due time.Duration) bool {
	if e.stopped || p.phase != ready {
		return false
	}
	putStamp(e.payload, p.number, due)
	p.number++
	e.loop.publish(p, e.payload)
	return true
}

func (e *echo) handlePublication(p *peer, data []byte) {
	if _, ok := e.loop.recordStamp(p, data); !ok {
		return
	}
	e.echoes++
	if e.closed {
		e.send(p, e.loop.swarm.now())
	}
}

// handleError schedules the rejected publication to be retried on the next tick. The delay
// gives the server's rate limiter time to refill.
func (e *echo) handleError(p *peer, _ *clientv1.Error) { p.waits = true }

func runEcho(ctx context.Context, t *target, o options) ([]Run, error) {
	s, err := newSwarm(t.swarmConfig(o))
	if err != nil {
		return nil, err
	}
	defer t.closeSwarm(s)
	if _, err := s.join(ctx, o.conns, ownChannel); err != nil {
		return nil, err
	}
	s.setScript(func(l *loop) script {
		return &echo{loop: l, closed: o.rate == 0, payload: newStampedPayload(o.payload)}
	})
	begin := s.now()
	before, after, known, err := t.measureUsage(ctx, func() error {
		if o.rate == 0 {
			return s.closedLoop(ctx, o.duration)
		}
		return s.openLoop(ctx, o.duration, o.tolerance, o.rate)
	})
	if err != nil {
		return nil, err
	}
	took := s.now() - begin
	sum := s.takeCounts()
	echoes := int(sum.deliveries.Total())
	if echoes == 0 {
		return nil, fmt.Errorf("bench: no echoes received (%d publications rejected); the server must allow clients to publish to channels", sum.refused)
	}
	r := Run{Target: t.name, Scenario: "echo", Case: "closed loop", Conns: o.conns}
	if o.rate > 0 {
		r.Case = fmt.Sprintf("%d/s", o.rate)
	}
	r.add("echoes_per_second", float64(echoes)/took.Seconds())
	r.add("refused_count", float64(sum.refused))
	r.add("failed_count", float64(sum.failed))
	r.addLatency("echo", &sum.deliveries)
	r.addCPU(before, after, known, time.Microsecond, "server_cpu_us_per_echo", echoes)
	return []Run{r}, nil
}

// echoTick is how often the echo scenario checks for messages to send.
const echoTick = time.Millisecond

// closedLoop sends messages for the duration d, keeping one message in flight on each
// connection.
func (s *swarm) closedLoop(ctx context.Context, d time.Duration) error {
	begin := s.now()
	s.eachPeer(func(e *echo, p *peer) { e.send(p, s.now()) })
	for s.now()-begin < d {
		if err := pause(ctx, 20*echoTick); err != nil {
			return err
		}
		s.eachPeer(func(e *echo, p *peer) {
			if p.waits {
				p.waits = false
				p.order.Last = uint64(p.number) // skip the rejected message
				e.send(p, s.now())
			}
		})
	}
	s.forEachLoop(func(l *loop) { l.script.(*echo).stopped = true })
	return nil
}

// openLoop sends messages at a fixed rate for the duration d. It rotates through the peers
// and does not wait for responses. At the end, it waits for outstanding responses so that
// the results include slow responses.
func (s *swarm) openLoop(ctx context.Context, d, tolerance time.Duration, rate int) error {
	begin, sent := s.now(), 0
	// Peers are assigned to the loops in order, so the last loops are empty if there are few peers.
	loops := s.loops[:min(len(s.loops), s.dialed)]
	next := make([]int, len(loops))
	for i, over := 0, false; !over; {
		elapsed := s.now() - begin
		over = elapsed >= d
		for due := int(min(elapsed, d).Seconds() * float64(rate)); i < due; i++ {
			at := begin + time.Duration(float64(i)/float64(rate)*float64(time.Second))
			turn := i % len(loops)
			l := loops[turn]
			l.mu.Lock()
			if l.script.(*echo).send(l.peers[next[turn]%len(l.peers)], at) {
				sent++
			}
			l.mu.Unlock()
			next[turn]++
		}
		if err := pause(ctx, echoTick); err != nil {
			return err
		}
	}
	_, err := s.await(ctx, sent, tolerance, s.responseCount)
	return err
}

// eachPeer calls the "do" callback for each peer while holding the mutex of the peer's loop.
func (s *swarm) eachPeer(do func(*echo, *peer)) {
	s.forEachLoop(func(l *loop) {
		for _, p := range l.peers {
			do(l.script.(*echo), p)
		}
	})
}
