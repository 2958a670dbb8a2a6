package client

import (
	"context"
	"fmt"
	"math"
	"testing"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// TestPaceStaysWithinTheBucket verifies that a mix of internal and application commands
// stays within the server's token bucket, even if the commands are delayed and arrive
// together.
func TestPaceStaysWithinTheBucket(t *testing.T) {
	begin := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, l := range []limits{
		{perSecond: 100, burst: 200},
		{perSecond: 100, burst: 1},
		{perSecond: 7, burst: 13},
		{perSecond: 5000, burst: 10},
	} {
		p, server, now, sent := newPace(l), &fakeConn{}, begin, 0
		for now.Sub(begin) < 20*time.Second {
			n := p.commandBudget(now)
			for range n {
				p.takeToken(now)
				if !server.within(l, now) {
					t.Fatalf("%+v: command %d at %v is over the rate", l, sent, now.Sub(begin))
				}
				sent++
			}
			if n > 0 {
				p.own = now
			}
			now = now.Add(max(p.nextBatchDelay(now), time.Millisecond))
		}
		if least := 19 * l.perSecond; sent < least {
			t.Errorf("%+v: sent %d in 20 s, want %d", l, sent, least)
		}
	}
}

// TestOddLimits verifies that the pacing calculations work for any limits that a server
// reports.
func TestOddLimits(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for _, m := range []*clientv1.Limits{
		{},
		{CommandsPerSecond: 1},
		{CommandBurst: 1},
		{CommandsPerSecond: 1, CommandBurst: math.MaxUint32},
		{
			MessageBytes:      math.MaxUint64,
			Channels:          math.MaxUint32,
			CommandsPerSecond: math.MaxUint32,
			CommandBurst:      math.MaxUint32,
		},
	} {
		l, told := new(Client).limitsOf(&clientv1.Connected{Limits: m})
		p := newPace(l)
		p.takeToken(now)
		p.emptyBucket(now)
		if !told || l.messageBytes < 0 || p.maxInFlight() < 1 || p.nextBatchDelay(now) < 0 ||
			p.commandBudget(now.Add(time.Hour)) < 1 {
			t.Errorf("%v: got %+v and %+v", m, l, p)
		}
	}
}

func TestPaceLeavesTheApplicationItsHalf(t *testing.T) {
	now := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	p := newPace(limits{perSecond: 100, burst: 200})
	for range p.commandBudget(now) {
		p.takeToken(now)
	}
	p.own = now
	if got := p.commandBudget(now); got != 0 {
		t.Errorf("room for %d more, want 0", got)
	}
	server := &fakeConn{bucket: p.full}
	for i := range 100 {
		if !server.within(limits{perSecond: 100, burst: 200}, now) {
			t.Fatalf("publication %d of the application is refused", i)
		}
		p.takeToken(now)
	}
	// Internal commands still get a tenth of the rate if the application uses all of it.
	own := 0
	for range 1000 {
		now = now.Add(10 * time.Millisecond)
		p.takeToken(now)
		if n := p.commandBudget(now); n > 0 {
			own, p.own = own+n, now
			p.takeToken(now)
		}
	}
	if own < 90 || own > 110 {
		t.Errorf("%d commands of the client's own in 10 s, want about 100", own)
	}
}

// TestManyChannelsOnAStrictServer verifies that the client adapts to a server with low,
// unreported limits instead of reconnecting forever.
func TestManyChannelsOnAStrictServer(t *testing.T) {
	const channels = 150
	testkit.Bubble(t, func(t *testing.T) {
		f := newFake(t)
		f.rate = limits{perSecond: 20, burst: 20}
		c := start(t, f, nil)
		connect(t, c)
		for i := range channels {
			go func() { // exits by the end of the test
				_, _ = c.Subscribe(t.Context(), fmt.Sprint("c", i), func(context.Context, Publication) {})
			}()
		}
		pass(2 * time.Minute)
		f.each(func(conn *fakeConn) {
			if got := len(conn.subs); got != channels {
				t.Errorf("%d channels after 2 min, want %d", got, channels)
			}
		})
		if f.dials > 6 {
			t.Errorf("%d connections, want a few", f.dials)
		}
	})
}
