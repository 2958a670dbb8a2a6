//go:build slow

package handover

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"testing"
	"time"

	"hawser/cluster/admin/api"
	"hawser/proto/support/ticks"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// checkRevocations has a backend end subscriptions while their node is being upgraded.
func (s *site) checkRevocations(t *testing.T) {
	n := s.Nodes[1]
	program := s.programs[n.ID]
	program.Process = n.Process
	c := program.dialScripted("/ws/demo", "hawser.v1.json")
	session := regexp.MustCompile(`"session":"([^"]+)"`).FindStringSubmatch(
		c.send(`{"id":1,"connect":{}}`).want(`{"id":1,"connected"…`),
	)[1]
	backend := harness.ConnectApp(t, s.Nodes[0].NATS)
	call := func(method string, channel int) (response string, temporary bool) {
		m, err := backend.Request("hw.app.demo."+method,
			fmt.Appendf(nil, `{"session":%q,"channels":["fire.%d"]}`, session, channel), 5*time.Second)
		if err != nil { // the request was sent to the node that is being upgraded
			return err.Error(), true
		}
		return string(m.Data), regexp.MustCompile(`"code":50[34]`).Match(m.Data)
	}

	// The backend is told that its request has failed, but the revocation takes effect anyway.
	c.send(`{"id":2,"subscribe":{"channel":"fire.0"}}`).want(`{"id":2,"subscribed"…`)
	dir := t.TempDir()
	paused, proceed := filepath.Join(dir, "paused"), filepath.Join(dir, "proceed")
	s.delayStart(n, fmt.Sprintf("touch '%s'; while [ ! -e '%s' ]; do sleep 0.05; done", paused, proceed))
	running, err := n.AdminClient().UpgradeNode(testkit.Context(t), n.ID, api.UpgradeNode{})
	must(t, err)
	testkit.Eventually(t, n.ID+" has paused", func() bool { _, err := os.Stat(paused); return err == nil })
	testkit.Eventually(t, "the backend is told that "+n.ID+" has not responded", func() bool {
		response, _ := call("unsubscribe", 0)
		return strings.Contains(response, "no response from "+n.ID)
	})
	must(t, os.WriteFile(proceed, nil, 0o600))
	_, err = n.AdminClient().AwaitUpgrade(testkit.Context(t), n.ID, running.ID)
	must(t, err)
	c.want(`{"unsubscribed":{"channel":"fire.0"…403…`)

	// At no moment of an upgrade may a request succeed without reaching the session.
	ctx, stop := context.WithCancel(t.Context())
	var calling sync.WaitGroup
	defer calling.Wait()
	defer stop()
	var uncounted []int // a sync or an earlier attempt may have ended these subscriptions first
	calling.Go(func() {
		for channel := 1; ticks.Sleep(ctx, 5*time.Millisecond); channel++ {
			response, temporary := call("subscribe", channel)
			if temporary {
				continue
			}
			if !strings.Contains(response, `"sessions":1`) {
				t.Errorf("subscribe returned %s, want one session or a temporary error", response)
				return
			}
			response, temporary = call("unsubscribe", channel)
			if !temporary && !strings.Contains(response, `"sessions":1`) {
				uncounted = append(uncounted, channel)
			}
		}
	})
	program.install(harness.HawserBinary(t))
	s.upgrade(n)
	stop()
	calling.Wait()
	for _, channel := range uncounted {
		if response, _ := call("unsubscribe", channel); strings.Contains(response, `"sessions":1`) {
			t.Errorf("the session was still subscribed to fire.%d after a successful request to unsubscribe it",
				channel)
		}
	}
}
