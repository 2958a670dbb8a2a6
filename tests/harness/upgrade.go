//go:build unix

package harness

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/client"
	"hawser/edge/frame"
	"hawser/sim/testbed/wsclient"
	"hawser/tests/testkit"
)

// trafficClient is one client under traffic. It must receive the numbers 1, 2, 3 and so on.
type trafficClient struct {
	tally Tally
	fault atomic.Pointer[error] // the first thing that went wrong

	plain        *PlainClient // nil if the client uses the SDK
	pings, pongs atomic.Uint64
}

func (s *trafficClient) fail(err error) { s.fault.CompareAndSwap(nil, &err) }

func (s *trafficClient) receive(data []byte) {
	s.tally.Record(data)
	if err := s.tally.Err(); err != nil {
		s.fail(fmt.Errorf("after publication %q: %w", data, err))
	}
}

// startSDK subscribes with the Go SDK. Dialing a second time is a fault.
func (s *trafficClient) startSDK(t *testing.T, n UpgradeTarget, channel string, protocol client.Protocol) error {
	var dials atomic.Int32
	c := NewSDK(t, nil, client.Config{URL: "wss://" + n.Edge + "/ws/demo", TLS: n.TLS, Protocol: protocol,
		OnGap: func(_ context.Context, gap client.Gap) error { s.fail(fmt.Errorf("gap: %+v", gap)); return nil },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			if dials.Add(1) > 1 {
				s.fail(errors.New("the SDK opened a second socket"))
			}
			return new(net.Dialer).DialContext(ctx, network, address)
		}})
	if err := c.Connect(t.Context()); err != nil {
		return err
	}
	_, err := c.Subscribe(t.Context(), channel, func(_ context.Context, p client.Publication) { s.receive(p.Data) })
	return err
}

// startPlain subscribes without an SDK, and reads until the socket is closed.
func (s *trafficClient) startPlain(t *testing.T, n UpgradeTarget, channel string) (err error) {
	if s.plain, err = DialPlain(n.Edge, n.TLS); err != nil {
		return err
	}
	var reading sync.WaitGroup
	t.Cleanup(func() {
		s.plain.Wire.Close()
		reading.Wait()
	})
	if err := s.plain.FinishHandshake(wsclient.Handshake(n.Edge, "")); err != nil {
		return err
	}
	if _, err := s.plain.Call(`"connect":{}`); err != nil {
		return err
	}
	if _, err := s.plain.Call(`"subscribe":{"channel":%q}`, channel); err != nil {
		return err
	}
	reading.Go(s.readPlain)
	return nil
}

func (s *trafficClient) readPlain() {
	for {
		switch r, err := s.plain.Next(); {
		case err != nil:
			s.fail(err)
			return
		case r.Publication != nil:
			s.receive(r.Publication.Data)
		case r.Pong != nil:
			s.pongs.Add(1)
		default:
			s.fail(fmt.Errorf("unexpected message %s", r.Text))
		}
	}
}

// sendPings makes the clients without an SDK send commands in turn, until the returned function is
// called. Each command must get exactly one response.
func sendPings(t *testing.T, all []*trafficClient) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	running.Go(func() {
		ticker := time.NewTicker(2 * time.Millisecond)
		defer ticker.Stop()
		for i := 0; ctx.Err() == nil; i = (i + 1) % len(all) {
			if s := all[i]; s.plain != nil {
				<-ticker.C
				s.pings.Add(1)
				if err := s.plain.Write(wsclient.Masked(frame.Text, PingCommand)); err != nil {
					s.fail(err)
				}
			}
		}
	})
	stop = func() {
		cancel()
		running.Wait()
	}
	t.Cleanup(stop)
	return stop
}

func sizeFromEnviron(t *testing.T, name string, fallback int) int {
	text := os.Getenv(name)
	if text == "" {
		return fallback
	}
	size, err := strconv.Atoi(text)
	if err != nil {
		t.Fatal(err)
	}
	return size
}

// UpgradeTarget is a node that allows anonymous clients in the tenant "demo", and keeps history
// for the channels that ChannelNames returns.
type UpgradeTarget struct {
	Edge string      // host:port for clients
	TLS  *tls.Config // for clients
	NATS string      // URL for backends
	// Upgrade upgrades the node, checks that the given number of connections stayed open, and
	// returns the length of the pause in milliseconds.
	Upgrade func(clients int) (pauseMs int64)
}

// UpgradeUnderTraffic upgrades a node repeatedly while its TLS clients receive publications and
// send commands. Half of the clients have no SDK. No client may be disconnected, and no publication
// may be lost, duplicated or reordered. UpgradeUnderTraffic returns the number of upgrades.
//
// HAWSER_TEST_UPGRADE_CLIENTS and HAWSER_TEST_UPGRADES set the number of clients and upgrades.
func UpgradeUnderTraffic(t *testing.T, n UpgradeTarget) (upgrades int) {
	clients := sizeFromEnviron(t, "HAWSER_TEST_UPGRADE_CLIENTS", 200)
	upgrades = sizeFromEnviron(t, "HAWSER_TEST_UPGRADES", 3)
	NeedFiles(t, clients+1100)
	channels := ChannelNames(max(clients/100, 5))
	all := make([]*trafficClient, clients)
	var starting sync.WaitGroup
	slots, errs := make(chan struct{}, 16), make([]error, clients)
	for i := range all {
		s, channel, turn := new(trafficClient), channels[i%len(channels)], i/len(channels)
		all[i] = s
		slots <- struct{}{}
		starting.Go(func() {
			defer func() { <-slots }()
			if turn%2 == 0 {
				errs[i] = s.startPlain(t, n, channel)
			} else {
				errs[i] = s.startSDK(t, n, channel, Protocols[turn/2%2])
			}
		})
	}
	starting.Wait()
	if err := cmp.Or(errs...); err != nil {
		t.Fatal(err)
	}

	// About 5,000 deliveries per second leave enough CPU time for the clients.
	publisher := StartPublisher(t, n.NATS, channels, max(time.Duration(clients)*time.Second/5000, 50*time.Millisecond))
	stopPings := sendPings(t, all)
	// awaitDelivery waits until each client has the given number of publications beyond those that
	// have been published so far, and all of its responses if the pings have stopped.
	awaitDelivery := func(beyond uint64) {
		t.Helper()
		want := make([]uint64, len(channels))
		for i := range want {
			want[i] = publisher.LastFor(&Listener{Number: i}) + beyond
		}
		behind := func(i int) bool {
			s := all[i]
			if s.tally.Last() < want[i%len(want)] {
				return true
			}
			return beyond == 0 && s.pongs.Load() != s.pings.Load()
		}
		next := 0
		testkit.PollFor(DrainTime, func() bool {
			for next < clients && !behind(next) {
				next++
			}
			return next == clients || all[next].fault.Load() != nil
		})
		few := FirstErrors{T: t}
		for i, s := range all {
			if err := s.fault.Load(); err != nil {
				few.Errorf("client %d: %v", i, *err)
			} else if behind(i) {
				few.Errorf("client %d has %d of %d publications and %d of %d pongs",
					i, s.tally.Last(), want[i%len(want)], s.pongs.Load(), s.pings.Load())
			}
		}
		few.Done()
		if t.Failed() {
			t.FailNow()
		}
	}

	var pauses []int64
	for range upgrades {
		awaitDelivery(1)
		pauses = append(pauses, n.Upgrade(clients))
	}
	awaitDelivery(1)
	publisher.Stop()
	stopPings()
	awaitDelivery(0)

	slices.Sort(pauses)
	t.Logf("%d clients, %d publications, %d upgrades; pause: minimum %d ms, median %d ms, maximum %d ms",
		clients, publisher.Published(), upgrades, pauses[0], pauses[upgrades/2], pauses[upgrades-1])
	return upgrades
}
