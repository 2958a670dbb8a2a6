//go:build slow

package browser

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os/exec"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"hawser/edge/demo"
	"hawser/edge/node/config"
	"hawser/tests/harness"
)

const answerConfig = `
auth: {allow_anonymous: true, resume_secret: "` + harness.Secret + `"}
channels:
  - {pattern: "answer.>", subscribe: allow, class: state, state_lease: 2m}
`

// answerPage is a script that shows an answer. It records an error if a text ever fails to extend
// the previous one. The argument is the list of URLs.
const answerPage = `import("/hawser.js").then(({ Hawser }) => {
	window.hw = new Hawser({ url: %s });
	hw.on("error", () => {});
	window.answer = { Text: "", Errors: [] };
	const status = document.body.appendChild(document.createElement("output"));
	const state = hw.watch("answer.1", ({ entries }) => {
		const { value = "", status: now = "" } = entries.get("reply") ?? {};
		if (!value.startsWith(answer.Text)) answer.Errors.push(value.length + " characters do not extend the previous " + answer.Text.length);
		answer.Text = value;
		status.textContent = now + " " + value;
	});
	return hw.connect().then(() => state.ready);
})`

// answerCluster is a cluster of three processes with embedded NATS, and an API proxy that sends
// all requests to one node.
type answerCluster struct {
	*harness.Cluster
	site  string            // origin of the pages
	apis  map[string]string // API address by node ID
	api   atomic.Pointer[url.URL]
	proxy *httptest.Server
}

func startAnswerCluster(t *testing.T) *answerCluster {
	return startSiteCluster(t, answerConfig, demo.SDK(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, "<!doctype html><body>")
	})))
}

// startSiteCluster starts a cluster with the given configuration, and a site whose pages may connect to it.
func startSiteCluster(t *testing.T, settings string, pages http.Handler) *answerCluster {
	site := httptest.NewServer(pages)
	t.Cleanup(site.Close)
	at := harness.FreeAddresses(t, 3)
	c := &answerCluster{site: site.URL, apis: map[string]string{"n1": at[0], "n2": at[1], "n3": at[2]}}
	c.Cluster = harness.StartCluster(t, harness.ClusterSetup{
		Nodes:  3,
		Config: settings,
		Errors: append(slices.Clone(harness.EvictionErrors), "nats server", "nats error"),
		Args: []string{
			"--edge.origins=" + site.URL,
			"--applications.keys=" + strings.Join(config.Dev().Applications.Keys, ","),
		},
		Own: func(n *harness.Node) []string {
			return []string{"--applications.listen=" + c.apis[n.ID]}
		},
	})
	c.routeAPI(c.Nodes[0])
	c.proxy = httptest.NewServer(&httputil.ReverseProxy{
		Rewrite:      func(r *httputil.ProxyRequest) { r.SetURL(c.api.Load()) },
		ErrorHandler: func(w http.ResponseWriter, _ *http.Request, _ error) { w.WriteHeader(http.StatusBadGateway) },
	})
	t.Cleanup(c.proxy.Close)
	return c
}

func (c *answerCluster) routeAPI(n *harness.Node) {
	c.api.Store(&url.URL{Scheme: "http", Host: c.apis[n.ID]})
}

// show connects a tab to the cluster and waits until it has the answer so far.
func (c *answerCluster) show(tab *Tab) {
	var urls []string
	for _, n := range c.Nodes {
		urls = append(urls, `"ws://`+n.Edge+`/ws/demo"`)
	}
	tab.evaluate(fmt.Sprintf(answerPage, "["+strings.Join(urls, ",")+"]"), nil)
}

// nodeOf returns the node that serves a tab.
func (c *answerCluster) nodeOf(tab *Tab) *harness.Node {
	var id string
	tab.evaluate("hw.session.node", &id)
	return c.Node(id)
}

// TestAnswerSurvives streams an answer of 2,000 tokens from a Node.js backend. While tokens are
// flowing, a page is reloaded, a second page is opened, a node is drained and a node is killed.
// Every page must end with exactly the text that was written.
func TestAnswerSurvives(t *testing.T) {
	t.Parallel()
	b, c := newBrowser(t), startAnswerCluster(t)
	var output bytes.Buffer
	backend := exec.CommandContext(t.Context(), find(t, "node"), "js/answer.mjs", c.proxy.URL, "answer.1", "reply")
	backend.Stdout, backend.Stderr = &output, &output
	input, err := backend.StdinPipe()
	if err == nil {
		err = backend.Start()
	}
	if err != nil {
		t.Fatal(err)
	}

	// Some tokens are valid JSON, and some have characters of several bytes.
	samples := []string{" 42", " true", " 3.10", `"`, "\\", " é", "😀", "語", " the"}
	var want strings.Builder
	tokens := 0
	one := b.Open("one", c.site)
	// during writes 400 tokens while the action runs, and waits until the first page has them.
	during := func(action func()) {
		written := make(chan struct{}) // closed when the writer is done
		go func() {
			defer close(written)
			tick := time.NewTicker(5 * time.Millisecond)
			defer tick.Stop()
			for range 400 {
				token := samples[tokens%len(samples)]
				tokens++
				if tokens%50 == 0 {
					token = fmt.Sprintf(" #%d.", tokens)
				}
				want.WriteString(token)
				io.WriteString(input, token) // a failure of the backend is reported below
				<-tick.C
			}
		}()
		func() {
			defer func() { <-written }()
			action()
		}()
		one.Wait("output", fmt.Sprintf("#%d.", tokens))
	}

	var two *Tab
	during(func() { c.show(one) })
	during(func() {
		b.do(command{Do: "reload", Tab: "one"}, nil)
		c.show(one)
	})
	during(func() {
		two = b.Open("two", c.site)
		c.show(two)
	})
	drained := c.nodeOf(one)
	c.routeAPI(c.Nodes[(slices.Index(c.Nodes, drained)+1)%3])
	during(func() { c.Restart(drained) })
	killed := c.nodeOf(one)
	c.routeAPI(killed)
	during(func() {
		one.Wait("output", fmt.Sprintf("#%d.", 1650)) // the kill interrupts both the page and the backend
		c.Crash(killed)
		c.routeAPI(c.Live()[0])
	})
	input.Close()
	if err := backend.Wait(); err != nil || output.String() != "done\n" {
		t.Fatalf("the backend ended with %v: %s", err, &output)
	}

	late := b.Open("late", c.site)
	c.show(late)
	for _, tab := range []*Tab{one, two, late} {
		tab.Wait("output", "done")
		var got struct {
			Text   string
			Errors []string
		}
		tab.evaluate("answer", &got)
		if got.Text != want.String() || len(got.Errors) > 0 {
			t.Errorf("page %s: got %d bytes and the errors %q, want the %d bytes that were written",
				tab.name, len(got.Text), got.Errors, want.Len())
		}
	}
}
