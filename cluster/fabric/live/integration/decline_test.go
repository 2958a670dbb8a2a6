package integration

import (
	"sync"
	"testing"
	"time"

	"hawser/cluster/fabric"
	"hawser/cluster/fabric/fabrictest"
	"hawser/cluster/fabric/natstest"
)

// TestGoneWaitsForNodesOnly verifies that absence is reported without GoneDelay, which outlasts the test, but not
// before every node has tried to deliver the message.
func TestGoneWaitsForNodesOnly(t *testing.T) {
	t.Parallel()
	c := &fabrictest.Cluster{T: t}
	patient := func(other string) func(*fabric.Config) {
		return func(cfg *fabric.Config) { homeInName(other)(cfg); cfg.GoneDelay = time.Minute }
	}
	a, b := c.Open("n1", patient("n2")), c.Open("n2", patient("n1"))
	fabrictest.EventuallyReady(t, a)
	fabrictest.EventuallyReady(t, b)
	results := make(chan bool, 1)
	report := func(isDelivered bool, err error) {
		if err != nil {
			t.Error(err)
		}
		results <- isDelivered
	}
	for name, send := range map[string]func(){
		"a user":                     func() { b.SendUser("demo", "ann", nil, report) },
		"a session of the same node": func() { b.SendSession("demo", "n2-gone", nil, report) },
		"a session of another node":  func() { b.SendSession("demo", "n1-gone", nil, report) },
	} {
		if send(); natstest.Take(t, name, results) {
			t.Errorf("%s: the message was delivered to nobody", name)
		}
	}
	if got := fabrictest.Ask(t, natstest.Connect(t, a.URL()), "hw.user.demo.ann"); got != fabrictest.ResponseGone {
		t.Errorf("a backend got %s, want %s", got, fabrictest.ResponseGone)
	}
	if open := b.Stats().VerdictsOpen; open != 0 {
		t.Errorf("got %d open verdicts, want none", open)
	}

	// The user arrives on the other node after the sender's node has declined the message.
	var running sync.WaitGroup
	defer running.Wait()
	isBusy, release := make(chan bool, 1), make(chan struct{})
	defer close(release)
	running.Go(func() { a.Parts().Endpoint.Lanes[0].Call(func() { isBusy <- true; <-release }) })
	natstest.Take(t, "the lane is busy", isBusy)
	b.SendUser("demo", "ann", nil, report)
	natstest.Eventually(t, "the sender has declined", func() bool { return b.Stats().VerdictsOpen == 1 })
	a.Parts().Receiver.(*fabrictest.Recorder).Hold("demo", "ann", 1)
	release <- struct{}{}
	if !natstest.Take(t, "the result", results) {
		t.Error("a delivered message was reported as gone")
	}
}
