//go:build slow

package protocols

import (
	"bufio"
	"context"
	"fmt"
	"net"
	"regexp"
	"strings"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// TestRawClients runs graphql-ws and ocpp-rpc with the configuration, the backend and the API calls of the manual.
func TestRawClients(t *testing.T) {
	requireNode(t)
	t.Parallel()
	page := harness.MustRead(t, harness.FromRoot("deploy/manual/apps/raw.md"))
	block := func(language string) string {
		return regexp.MustCompile("(?s)```" + language + "\n(.*?)```").FindStringSubmatch(page)[1]
	}
	address := pickRawAddress(t, "127.0.0.1")
	n := startRawNode(t, harness.Setup{Config: strings.Replace(block("yaml"), "127.0.0.1:3000", address, 1)})
	ctx, cancel := context.WithTimeout(t.Context(), 4*testkit.Patience)
	defer cancel()
	var stop func()
	start := func() {
		_, port, _ := net.SplitHostPort(address)
		backend := nodeCommand(ctx, t, []string{"PORT=" + port}, "--input-type=module", "--eval", block("js"))
		n.must(backend.Start())
		stop = func() { backend.Process.Kill(); backend.Wait() }
		testkit.Eventually(t, "the backend listens", func() bool { _, _, err := harness.Get("http://" + address); return err == nil })
	}
	start()
	defer func() { stop() }()

	clients, log := nodeCommand(ctx, t, []string{"SOCKET_URL=ws://" + n.Edge + "/ws/demo"}, "raw_clients.js"), new(harness.Log)
	clients.Stderr = log
	in, _ := clients.StdinPipe()
	out, _ := clients.StdoutPipe()
	n.must(clients.Start())
	for lines := bufio.NewScanner(out); lines.Scan(); fmt.Fprintln(in) {
		switch lines.Text() {
		case "start":
			start()
		case "stop":
			stop()
		case "wait":
			testkit.Eventually(t, "messages are waiting", func() bool { return n.Metric("hawser_edge_raw_waiting_messages") >= 2 })
		case "upgrade":
			n.upgrade(2, 0)
		case "push":
			for _, call := range regexp.MustCompile(`/v1/(\w+) .* -d '(.*)'`).FindAllStringSubmatch(block("sh"), -1) {
				n.call(call[1], call[2])
			}
		}
	}
	if err := clients.Wait(); err != nil {
		t.Fatalf("%v\n%s", err, log)
	}
}
