//go:build slow

package embedded

import (
	"fmt"
	"sync"
	"testing"
	"time"

	"hawser/tests/testkit"
)

// TestFirstElectionWithoutThirdServer verifies that two servers elect the leaders of new streams,
// although NATS has chosen the third server for some of them and distrusts the empty log of the second.
func TestFirstElectionWithoutThirdServer(t *testing.T) {
	first, js := startWithClient(t, soleOptions(t.TempDir()))
	servers := []*Server{first}
	for _, id := range []string{"n2", "n3"} {
		e := startHeld(t, id)
		if err := e.Follow("n1"); err != nil {
			t.Fatal(err)
		}
		if err := e.Admit(t.Context(), []string{"nats://" + first.cfg.Cluster.Listen}); err != nil {
			t.Fatal(err)
		}
		servers = append(servers, e)
	}
	request := func(name string) (subject string, body []byte) {
		return "$JS.API.STREAM.CREATE." + name,
			fmt.Appendf(nil, `{"name":%q,"storage":"memory","num_replicas":3}`, name)
	}
	testkit.Eventually(t, "all servers accept streams", func() bool {
		subject, body := request("S")
		_, err := js.Conn().Request(subject, body, time.Second)
		return err == nil && len(raftGroups(servers[1].server)) == 2 && len(raftGroups(servers[2].server)) == 2
	})

	// Like a server that has just crashed, the third one counts as online but starts no groups.
	if err := raftGroups(servers[2].server)[metaGroup].PauseApply(); err != nil {
		t.Fatal(err)
	}
	const count = 20
	for i := range count {
		subject, body := request(fmt.Sprint("S", i))
		if err := js.Conn().PublishRequest(subject, "unread", body); err != nil {
			t.Fatal(err)
		}
	}
	testkit.Eventually(t, "the groups have started", func() bool {
		return len(raftGroups(servers[1].server)) == count+2
	})
	groups := raftGroups(servers[1].server)
	for _, g := range groups {
		setInitializing(g, false) // as if the server had been catching up
	}

	var loops sync.WaitGroup
	t.Cleanup(loops.Wait)
	for _, e := range servers[:2] {
		e.servers.RecordHeartbeat("n3", "", time.Now().Add(-time.Minute))
		loops.Go(func() { e.firstElectionLoop(t.Context()) })
	}
	for name, g := range groups {
		testkit.Eventually(t, name+" has a leader", g.HadPreviousLeader)
	}
}
