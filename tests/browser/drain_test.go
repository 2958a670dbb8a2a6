//go:build slow

package browser

import (
	"bytes"
	"context"
	"fmt"
	"net"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"testing"
	"time"

	"hawser/cluster/fabric/natstest"
	"hawser/proto/support/freeport"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// Dev is a `hawser dev` process that uses the default settings, except for its listen
// addresses.
type Dev struct {
	t      *testing.T
	binary string
	ended  chan struct{} // closed when the process exits
	edge   int           // port of the first node; the other nodes use the following ports
	admin  int
	nats   int
}

const devNodes = 3

// startDev starts hawser dev, and waits until all nodes are ready.
func startDev(t *testing.T) *Dev {
	t.Helper()
	dir := t.TempDir()
	d := &Dev{t: t, binary: harness.HawserBinary(t), ended: make(chan struct{})}
	testkit.CountNodes(t, devNodes)
	ports := freePorts(t, 4*devNodes)
	d.edge, d.admin, d.nats = ports, ports+devNodes, ports+2*devNodes
	c := exec.Command(d.binary, "dev", "--node.data_dir", filepath.Join(dir, "data"), "--edge.listen", d.at(d.edge),
		"--admin.listen", d.at(d.admin),
		"--nats.listen", d.at(d.nats), "--cluster.listen", d.at(ports+3*devNodes))
	var output bytes.Buffer
	c.Stdout, c.Stderr = &output, &output
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	var err error
	go func() { // exits with the process, which Cleanup stops
		err = c.Wait()
		close(d.ended)
	}()
	t.Cleanup(func() {
		_ = c.Process.Signal(os.Interrupt) // an error means that the process has already exited
		<-d.ended
		if err != nil || t.Failed() {
			t.Errorf("hawser dev: %v\n%s", err, output.String())
		}
	})
	for node := range devNodes {
		d.awaitReady(d.admin + node)
	}
	return d
}

func (d *Dev) at(port int) string { return local(d.t, port) }

// local returns the address of the given port on the test's dedicated loopback host.
func local(t *testing.T, port int) string {
	return net.JoinHostPort(testkit.Host(t), strconv.Itoa(port))
}

// freePorts finds count consecutive free ports, which hawser dev requires, and returns the
// first.
func freePorts(t *testing.T, count int) (first int) {
	t.Helper()
	for range 100 {
		l, err := freeport.Hold(testkit.Host(t))
		if err != nil {
			t.Fatal(err)
		}
		first, held := l.Addr().(*net.TCPAddr).Port, []net.Listener{l}
		for port := first + 1; port < first+count; port++ {
			if l, err := net.Listen("tcp", local(t, port)); err == nil {
				held = append(held, l)
			}
		}
		for _, l := range held {
			_ = l.Close() // the listener had no clients
		}
		if len(held) == count {
			return first
		}
	}
	t.Fatalf("no %d free ports in a row", count)
	return 0
}

func (d *Dev) awaitReady(port int) {
	d.t.Helper()
	ctx, cancel := context.WithTimeout(d.t.Context(), 2*time.Minute)
	defer cancel()
	tick := time.NewTicker(100 * time.Millisecond)
	defer tick.Stop()
	for {
		r, err := http.Get("http://" + d.at(port) + "/readyz")
		if err == nil {
			_ = r.Body.Close() // only the status matters
			if r.StatusCode == http.StatusOK {
				return
			}
		}
		select {
		case <-d.ended:
			d.t.Fatal("hawser dev has ended")
		case <-ctx.Done():
			d.t.Fatalf("%s is not ready: %v", d.at(port), err)
		case <-tick.C:
		}
	}
}

// run runs a hawser command against this cluster.
func (d *Dev) run(words ...string) {
	d.t.Helper()
	out, err := exec.Command(d.binary, append(words, "--admin", "http://"+d.at(d.admin))...).CombinedOutput()
	if err != nil {
		d.t.Fatalf("hawser %v: %v\n%s", words, err, out)
	}
}

// watch is a script that records everything that a visitor could notice, namely each
// connection state and each message.
const watch = `{
	const page = document.documentElement;
	window.states = [page.dataset.state];
	new MutationObserver(() => states.push(page.dataset.state)).observe(page, { attributes: true, attributeFilter: ["data-state"] });
	window.texts = [];
	new MutationObserver((changes) => changes.forEach(({ addedNodes }) => addedNodes.forEach((li) => texts.push(li.lastChild.textContent))))
		.observe(document.querySelector("#messages"), { childList: true });
}`

// TestDrainUnnoticed runs the README's drain example and verifies that the demo page is not
// disrupted. It then repeats the drain on the page's new node.
func TestDrainUnnoticed(t *testing.T) {
	t.Parallel()
	b, d := newBrowser(t), startDev(t)
	app := natstest.Connect(t, "nats://"+d.at(d.nats))
	tab := b.Open("page", "http://"+d.at(d.edge)+"/")
	tab.Wait("#status-text", "Connected")
	tab.Wait(`#channels li[data-state="active"]`, "chat")
	tab.evaluate(watch, nil)

	// The publisher stays at most two batches ahead of the page. On a busy machine, an unlimited
	// backlog would delay the SDK's own commands until they time out.
	const batch = 10
	said := 0
	text := func(n int) string { return fmt.Sprintf("[%d]", n) }
	say := func() {
		said++
		err := app.Publish("hw.pub.demo.chat", fmt.Appendf(nil, `{"from":"app","text":%q}`, text(said)))
		if err != nil {
			t.Fatal(err)
		}
		if said > batch && said%batch == 0 {
			tab.Wait("#messages", text(said-batch))
		}
	}
	for range 2 {
		node := tab.Text("#node")
		done := make(chan struct{}) // closed when the drain finishes
		go func() {
			defer close(done)
			d.run("node", "drain", node, "--wait")
		}()
		tick := time.NewTicker(50 * time.Millisecond)
		for draining := true; draining; {
			select {
			case <-done:
				draining = false
			case <-tick.C:
			}
			say()
		}
		tick.Stop()
		tab.Wait("#messages", text(said))
		tab.Wait("#events", node+" → ")
		d.run("node", "undrain", node)
	}

	var states, texts, want []string
	tab.evaluate("states", &states)
	tab.evaluate("texts", &texts)
	if slices.ContainsFunc(states, func(s string) bool { return s != "connected" }) || tab.Text("#reconnects") != "0" {
		t.Errorf("the page noticed: %q, %s reconnects", states, tab.Text("#reconnects"))
	}
	for n := range said {
		want = append(want, text(n+1))
	}
	if !slices.Equal(texts, want) {
		t.Errorf("got the messages %q, want 1 to %d, once each", texts, said)
	}
	tab.CheckProblems(nil)
}
