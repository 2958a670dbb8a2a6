package centrifugo

import (
	"bytes"
	"runtime"
	"strings"
	"testing"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/support/memlimit"
	"hawser/tests/testkit"
)

func TestBacklogsShareTheNodesLimit(t *testing.T) {
	const size, burst = 60 << 10, 16
	e := newEndpoint(t)
	command := []byte(`{"id":2,"rpc":{"data":"` + strings.Repeat("x", size) + `"}}`)
	sendBurst := func() (client *translator, isRefused bool) {
		client = &translator{dialect: e.json, phase: phaseOpen}
		out := &ports.Translation{MaxCalls: 1}
		for range 1 + burst {
			client.FromClient(command, out)
		}
		return client, bytes.Contains(bytes.Join(out.Messages, nil), []byte(`"code":111`))
	}
	var clients []*translator
	for isRefused := false; !isRefused; {
		if len(clients) > memlimit.CentrifugoBacklogs.Bytes()/(size*burst)+1 {
			t.Fatalf("the node holds the bursts of %d clients, want error 111", len(clients))
		}
		var client *translator
		client, isRefused = sendBurst()
		clients = append(clients, client)
	}
	if e.Stats().Overflows == 0 {
		t.Error("the overflow was not counted")
	}

	modest, out := &translator{dialect: e.json, phase: phaseOpen}, &ports.Translation{MaxCalls: 1}
	for range 100 {
		modest.FromClient([]byte(`{"id":2,"rpc":{"data":1}}`), out)
	}
	if len(out.Messages) > 0 {
		t.Errorf("got %s for a burst of small commands, want them to wait", out.Messages[0])
	}

	for _, client := range []*translator{clients[0], modest} {
		for client.work != nil {
			response := &clientv1.ServerMessage{Id: client.work.calls[0].id, Body: &clientv1.ServerMessage_Rpc{}}
			client.ToClient(ports.Reply{Message: response}, &ports.Translation{MaxCalls: 1})
		}
	}
	if _, isRefused := sendBurst(); isRefused {
		t.Error("a burst was refused although another one has completed")
	}

	clear(clients) // the connections close while their commands wait
	testkit.Eventually(t, "the closed connections have returned their memory", func() bool {
		runtime.GC()
		return e.json.backlogs.bytes.Load() == 0
	})
}
