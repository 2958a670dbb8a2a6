package client

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/tests/testkit"
)

// issued is a command of TestWaitingCommands.
type issued struct {
	changes int // number of changes of user before the call
	err     error
}

// TestWaitingCommands changes the connection, the token and the user at random while commands wait.
// Each command must take effect at most once, as its issuer and in its channel's order, and its result
// must be true.
func TestWaitingCommands(t *testing.T) {
	for seed := range uint64(40) {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			testkit.Bubble(t, func(t *testing.T) { disturbCommands(t, seed) })
		})
	}
}

func disturbCommands(t *testing.T, seed uint64) {
	random := rand.New(rand.NewPCG(seed, 1))
	server := &modelServer{random: rand.New(rand.NewPCG(seed, 2)), user: "ann", writers: make(map[string]uint32)}
	var users []string // the users that the client has left
	var changes atomic.Int64
	c := start(t, newFake(t), func(cfg *Config) {
		quiet(Proto)(cfg)
		cfg.Dial, cfg.Token, cfg.StableAfter = server.dial, server.token, time.Millisecond
		cfg.OnUserChange = func(_ context.Context, previous string) { users = append(users, previous); changes.Add(1) }
	})
	connect(t, c)
	var calls sync.WaitGroup
	commands := make([]issued, 120)
	for number := range commands {
		if random.IntN(6) == 0 && server.disturb(random) {
			calls.Go(func() { _ = c.RefreshToken(t.Context()) })
		}
		pass(time.Duration(random.IntN(12)) * time.Millisecond)
		kind, patience := random.IntN(5), time.Duration(1+random.IntN(300))*5*time.Millisecond
		commands[number].changes = int(changes.Load())
		calls.Go(func() { commands[number].err = issue(c, kind, number, patience) })
		synctest.Wait()
	}
	if seed%2 == 0 {
		calls.Wait()
	}
	if err := c.Close(t.Context()); err != nil {
		t.Error(err)
	}
	calls.Wait()
	pass(time.Minute) // the server finishes what it has received
	checkEffects(t, commands, server.effects, users)
}

// disturb changes the connection, the grant or the user. It reports whether the application notices.
func (s *modelServer) disturb(random *rand.Rand) bool {
	s.mu.Lock()
	conn, kind := s.newest, random.IntN(6)
	switch kind {
	case 0, 1:
		s.grant++
	case 2:
		s.user = []string{"ann", "bob", "eve"}[random.IntN(3)]
	}
	s.mu.Unlock()
	switch kind {
	case 3, 4:
		_ = conn.ws.NetConn().Close()
	case 5:
		conn.write(&clientv1.ServerMessage{Body: &clientv1.ServerMessage_Move{Move: &clientv1.Move{Url: "ws://b", WithinMs: 1000}}})
	}
	return random.IntN(3) == 0
}

func issue(c *Client, kind, number int, patience time.Duration) (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), patience)
	defer cancel()
	data := []byte(strconv.Itoa(number))
	switch kind {
	case 0, 1:
		err = c.Publish(ctx, fmt.Sprint("room", kind), data)
	case 2, 3:
		_, err = c.Update(ctx, "board", Set("k", data))
	default:
		_, err = c.RPC(ctx, "a.b", data)
	}
	return err
}

// checkEffects compares the commands with their effects. The last user is not among the given users.
func checkEffects(t *testing.T, commands []issued, effects []modelEffect, users []string) {
	ran, latest := make(map[int]bool), make(map[string]int)
	for _, e := range effects {
		changes := commands[e.number].changes
		if changes == len(users) {
			users = append(users, e.user)
		}
		if ran[e.number] || e.user != users[changes] || e.channel != "" && e.number < latest[e.channel] {
			t.Errorf("got %+v after command %d, want it once, as %s and in order", e, latest[e.channel], users[changes])
		}
		ran[e.number], latest[e.channel] = true, e.number
	}
	for number, cmd := range commands {
		_, isRefused := errors.AsType[*Error](cmd.err)
		if cmd.err == nil && !ran[number] || ran[number] && (isRefused || errors.Is(cmd.err, ErrNotSent)) {
			t.Errorf("command %d: got the result %v, but its execution is %v", number, cmd.err, ran[number])
		}
	}
	if len(effects) == 0 {
		t.Error("no command took effect")
	}
}

// TestConcurrentCallsArePipelined also covers more calls than the socket's queue holds.
func TestConcurrentCallsArePipelined(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		f := newFake(t)
		c := start(t, f, quiet(p))
		connect(t, c)
		release := make(chan struct{})
		f.onPublish = func(*clientv1.Publish) *clientv1.Error { <-release; return nil }
		const publications = 3 * outLen
		for n := range publications {
			go func() { _ = c.Publish(t.Context(), "news", []byte(strconv.Itoa(n))) }()
			synctest.Wait()
		}
		f.mu.Lock()
		f.mute = true
		f.mu.Unlock()
		close(release)
		for range 2 * maxUpdates {
			go func() { _, _ = c.Update(t.Context(), "state:a", Delete("k")) }()
		}
		synctest.Wait()
		if got, want := len(f.commands()), 1+publications+maxUpdates; got != want {
			t.Fatalf("got %d commands without a response, want %d", got, want)
		}
		next := 0
		for _, m := range f.history {
			if p := m.GetPublish(); p != nil {
				wantText(t, "publication", string(p.Data), strconv.Itoa(next))
				next++
			}
		}
	})
}

// TestCloseFinishesTheCallOfAHandler verifies that the handler's context outlasts its call, and that no
// further message is delivered meanwhile.
func TestCloseFinishesTheCallOfAHandler(t *testing.T) {
	bubble(t, func(t *testing.T, p Protocol) {
		var seen recorder
		f := newFake(t)
		f.onRPC = func(*clientv1.Rpc) (*clientv1.ServerMessage, bool) { return nil, false }
		c := start(t, f, quiet(p))
		connect(t, c)
		f.onPublish = func(*clientv1.Publish) *clientv1.Error { <-time.After(time.Second); return nil }
		go func() {
			_, err := c.RPC(t.Context(), "never.responds", nil)
			seen.add("%v %v", errors.Is(err, ErrClosed), errors.Is(err, ErrNotSent))
		}()
		subscribe(t, c, "jobs", func(ctx context.Context, _ Publication) { seen.add("%v", c.Publish(ctx, "jobs", nil)) })
		f.push("jobs", nil)
		synctest.Wait()
		if err := c.Close(t.Context()); err != nil {
			t.Error(err)
		}
		synctest.Wait()
		wantText(t, "results", seen.text(), "<nil>", "true false")
	})
}
