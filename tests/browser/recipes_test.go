//go:build slow

package browser

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"
	"unicode"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// recipeBlock returns the code block of a recipe that starts with the given file name.
func recipeBlock(t *testing.T, recipe, file string) string {
	t.Helper()
	page := harness.MustRead(t, harness.FromRoot("deploy/manual/apps/recipes/"+recipe+".md"))
	block := regexp.MustCompile("(?s)\n(?://|#|--) " + regexp.QuoteMeta(file) + "\n(.*?)```").FindStringSubmatch(page)
	if block == nil || strings.Count(block[1], "\n") >= 40 {
		t.Fatalf("%s: want a block %s of fewer than 40 lines", recipe, file)
	}
	return block[1]
}

// bundleScript bundles a script with the SDK and the packages in js/node_modules.
func bundleScript(t *testing.T, script string, flags ...string) string {
	t.Helper()
	const esbuild = "node_modules/.bin/esbuild" // in the SDK's directory, where run starts it
	modules, err := filepath.Abs("js/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(sdk, esbuild)); err != nil {
		missing(t, "esbuild: run npm ci in edge/client/js")
	}
	// The aliases give the editors and the SDK the same copies of Yjs and React.
	bundle := exec.Command(esbuild, "--bundle", "--format=esm", "--loader=jsx", "--jsx=automatic", "--log-level=error",
		"--alias:yjs=yjs", "--alias:y-protocols=y-protocols", "--alias:react=react", "--alias:react-dom=react-dom")
	bundle.Args = append(bundle.Args, flags...)
	bundle.Env = append(os.Environ(), "NODE_PATH="+modules)
	bundle.Stdin = strings.NewReader(script)
	return run(t, bundle)
}

// recipeSite serves a recipe's script at /USER?url=URL. It also serves tokens for the channels.
// Ann and Bob may write, Eve may only read, and the user "nobody" is logged out.
func recipeSite(t *testing.T, script, channels string) http.Handler {
	t.Helper()
	files := map[string]string{"/page.js": bundleScript(t, strings.NewReplacer(
		`url="ws://127.0.0.1:8080/ws/demo"`, `url={new URLSearchParams(location.search).getAll("url")}`,
		`"ws://127.0.0.1:8080/ws/demo"`, `new URLSearchParams(location.search).getAll("url")`,
		`"/token"`, `"/token" + location.pathname`,
	).Replace(script))}
	for _, user := range []string{"ann", "bob", "eve", "nobody"} {
		files["/"+user] = `<!doctype html><meta charset="utf-8"><div id="editor"></div><output></output><script type="module" src="/page.js"></script>`
	}
	for _, user := range []string{"ann", "bob"} {
		files["/token/"+user] = harness.MintToken(t, "--user", user, "--sub", channels, "--pub", channels)
	}
	files["/token/eve"] = harness.MintToken(t, "--user", "eve", "--sub", channels)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Ext(r.URL.Path) == ".js" {
			w.Header().Set("Content-Type", "text/javascript")
		}
		if r.URL.Path == "/token/nobody" {
			w.WriteHeader(http.StatusUnauthorized)
		}
		io.WriteString(w, files[r.URL.Path])
	})
}

// recipeConfig returns a recipe's configuration with the secret of the tests.
func recipeConfig(t *testing.T, recipe string) string {
	secret := strconv.Quote(harness.Secret)
	return strings.Replace(recipeBlock(t, recipe, "hawser.yml"), "hmac_secret_file: secret",
		"hmac_secret: "+secret+", resume_secret: "+secret, 1)
}

// openRecipe opens a user's page in a browser of its own, connected to the given addresses.
func openRecipe(t *testing.T, site, user string, edges ...string) *Tab {
	return newBrowser(t).Open(user, site+"/"+user+"?url=ws://"+strings.Join(edges, "/ws/demo&url=ws://")+"/ws/demo")
}

// Type presses a key for each character of text.
func (tab *Tab) Type(text string) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "type", Tab: tab.name, Value: text}, nil)
}

// Press presses a key, such as Home, in the element that matches selector.
func (tab *Tab) Press(selector, key string) {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "press", Tab: tab.name, Selector: selector, Value: key}, nil)
}

// recipeNode is a node with a recipe's configuration, and the site that serves the recipe's page.
type recipeNode struct {
	*harness.Process
	site, api string
	setup     harness.Setup
}

func startRecipeNode(t *testing.T, recipe, script, channels string) *recipeNode {
	newBrowser(t) // skips the test if there is no browser
	site := httptest.NewServer(recipeSite(t, script, channels))
	t.Cleanup(site.Close)
	n := &recipeNode{site: site.URL, api: harness.FreeAddresses(t, 1)[0]}
	n.setup = harness.Setup{
		Command: "dev",
		Config:  recipeConfig(t, recipe),
		DataDir: t.TempDir(),
		Args: []string{
			"--nodes=1", "--node.log_format=json", "--edge.origins=" + site.URL, "--applications.listen=" + n.api,
		},
	}
	n.Process = harness.Start(t, n.setup)
	return n
}

// openAMonthLater restarts the node, and opens the page in a new browser whose clock is a month ahead. The
// node's clock cannot be set, so this checks that the channel's rule has no time limit instead.
// TestRetentionOfUnusedChannels in cluster/fabric/state lets the month pass for such a rule.
func (n *recipeNode) openAMonthLater(t *testing.T, user, channel string) *Tab {
	n.Stop()
	n.Process = harness.Start(t, n.setup)
	rule, problem, _ := harness.Run(t, nil, "explain", "channel", "demo", channel, "--admin", "http://"+n.Admin)
	if !regexp.MustCompile(`state_age\W+forever`).MatchString(rule) {
		t.Errorf("%s expires:\n%s%s", channel, rule, problem)
	}
	b := newBrowser(t)
	b.do(command{Do: "date", Value: time.Now().AddDate(0, 0, 31).Format(time.RFC3339)}, nil)
	return b.Open(user, n.site+"/"+user+"?url=ws://"+n.Edge+"/ws/demo")
}

// Reload loads the page again.
func (tab *Tab) Reload() {
	tab.browser.t.Helper()
	tab.browser.do(command{Do: "reload", Tab: tab.name}, nil)
}

// TestBoardRecipe runs the page of the live-board recipe with two boards. A user types into a controlled input
// and votes while no response arrives. No letter is lost, and the caret stays in place.
func TestBoardRecipe(t *testing.T) {
	t.Parallel()
	script := harness.Substitute(t, recipeBlock(t, "live-board", "Board.jsx"),
		`<Board id="1" />`, `<div id="one"><Board id="1" /></div><div id="two"><Board id="2" /></div>`)
	script += `import { createRoot } from "react-dom/client"; createRoot(document.querySelector("div")).render(<App />);`
	n, network := startRecipeNode(t, "live-board", script, "board:*"), newOutage(t)
	ann, bob := openRecipe(t, n.site, "ann", network.forward(n.Edge)), openRecipe(t, n.site, "bob", n.Edge)
	ann.Click("#one >> text=Add a card")
	bob.Click("#one >> text=Votes: 0")
	ann.Wait("#one button", "Votes: 1")
	ann.Wait("#one mark", "bob")

	ann.Click("#one input")
	network.begin()
	ann.Type("b")
	ann.Wait("#one output", "Saving") // only until the SDK gives up the silent connection
	ann.Type("rown fox jumps")
	ann.Press("#one input", "Home")
	ann.Type("the quick ")
	ann.Click("#one >> text=Votes: 1")
	bob.Click("#one >> text=Votes: 1")
	for _, tab := range []*Tab{ann, bob} {
		tab.Click("#two >> text=Add a card")
	}
	ann.Wait(`#one output:text-matches("^(Saving|Offline)$")`, "")
	network.end()
	check := func(tab *Tab) {
		t.Helper()
		tab.Wait(`#one input[value="the quick brown fox jumps"] + button`, "Votes: 3")
		tab.Wait("#two p + p", "Votes: 0")
		tab.Wait("#one output", "Saved")
		tab.Wait("#two output", "Saved")
		if got := tab.Count("input"); got != 3 {
			t.Errorf("%s has %d cards, want 3", tab.name, got)
		}
		tab.CheckProblems(networkProblem)
	}
	check(ann)
	check(bob)

	network.begin()
	ann.Reload()
	ann.Wait("#one :disabled output", "Offline")
	network.end()
	check(ann)
	viewer := openRecipe(t, n.site, "eve", n.Edge)
	check(viewer)
	viewer.Wait("#one fieldset:disabled", "Saved")
	openRecipe(t, n.site, "nobody", n.Edge).Wait("#one output", "Cannot connect")
	check(n.openAMonthLater(t, "bob", "board:1"))
}

// TestBoardRecipeRefusesOrphanVote votes for a card that another user deletes before the vote arrives.
func TestBoardRecipeRefusesOrphanVote(t *testing.T) {
	t.Parallel()
	script := harness.Substitute(t, recipeBlock(t, "live-board", "Board.jsx"), "const cards =",
		"window.entries = entries; const cards =")
	script += `import { createRoot } from "react-dom/client"; createRoot(document.querySelector("div")).render(<App />);`
	n, network := startRecipeNode(t, "live-board", script, "board:*"), newOutage(t)
	ann, bob := openRecipe(t, n.site, "ann", network.forward(n.Edge)), openRecipe(t, n.site, "bob", n.Edge)
	bob.Click("text=Add a card")
	ann.Wait("p button", "Votes: 0")

	network.begin()
	bob.Click("text=Delete")
	bob.Wait("fieldset:not(:has(p)) output", "Saved")
	ann.Click("text=Votes: 0")
	network.end()
	ann.Wait("fieldset output", "Not saved")
	ann.awaitValue(`[...entries.keys()].filter((key) => key.startsWith("votes:")).join()`, "")
}

// networkProblem matches what a page logs while a node is unreachable or degraded.
var networkProblem = regexp.MustCompile(`^request failed|Failed to load resource|WebSocket|^console warning: hawser: `)

// TestEditorRecipe runs the page of the shared-editor recipe on three nodes. Two users type in one
// paragraph while one of them is offline for a minute, while a node is drained, and while a node is
// killed. Every page must end with each user's characters, once and in order.
func TestEditorRecipe(t *testing.T) {
	t.Parallel()
	newBrowser(t) // skips the test if there is no browser
	script := recipeBlock(t, "shared-editor", "editor.js") + "Object.assign(window, { hw, editor });"
	c := startSiteCluster(t, recipeConfig(t, "shared-editor"), recipeSite(t, script, "doc:1"))
	network := newOutage(t)
	var direct, forwarded []string
	for _, n := range c.Nodes {
		direct, forwarded = append(direct, n.Edge), append(forwarded, network.forward(n.Edge))
	}
	ann, bob := openRecipe(t, c.site, "ann", direct...), openRecipe(t, c.site, "bob", forwarded...)
	ann.Wait("output", "Saved")
	ann.Click(".tiptap")
	ann.Type("--")
	ann.evaluate("editor.commands.setTextSelection(2)", nil)
	bob.Wait(".tiptap", "-ann-") // the caret's label
	bob.evaluate(`editor.commands.focus("end")`, nil)
	bob.Wait(".tiptap:focus", "")
	ann.Wait(".tiptap", "--bob")

	typed := "" // Ann types these letters, and Bob types them in upper case
	textOf := func(tab *Tab) (text string) {
		tab.evaluate("editor.getText()", &text)
		return text
	}
	check := func(what string, tabs ...*Tab) {
		want := "-" + typed + "-" + strings.ToUpper(typed)
		for _, tab := range tabs {
			tab.Wait("output", "Saved")
		}
		for _, tab := range tabs {
			t.Logf("%s: %d characters were typed, and %s has %q so far", what, len(want), tab.name, textOf(tab))
			testkit.Eventually(t, fmt.Sprintf("%s has %q", tab.name, want), func() bool { return textOf(tab) == want })
		}
	}
	// during lets both users type while the action runs, and for ten more keys.
	during := func(what string, action func()) {
		var acted atomic.Bool
		var typist sync.WaitGroup
		typist.Go(func() {
			tick := time.NewTicker(150 * time.Millisecond)
			defer tick.Stop()
			for more := 10; more > 0; <-tick.C {
				letter := rune('a' + len(typed)%26)
				typed += string(letter)
				for tab, key := range map[*Tab]rune{ann: letter, bob: unicode.ToUpper(letter)} {
					_, err := tab.browser.driver.do(command{
						Profile: tab.browser.profile,
						Do:      "type",
						Tab:     tab.name,
						Value:   string(key),
					})
					if err != nil {
						t.Error(err)
						return
					}
				}
				if acted.Load() {
					more--
				}
			}
		})
		func() {
			defer typist.Wait()
			defer acted.Store(true)
			action()
		}()
		check(what, ann, bob)
	}

	during("outage", func() {
		network.begin()
		over := time.After(time.Minute)
		bob.Wait("output", "Offline")
		<-over
		bob.Wait("output", "Offline")
		network.end()
		bob.Wait("output", "Sav")
	})
	during("drain", func() { c.Restart(c.nodeOf(ann)) })
	during("kill", func() {
		killed := c.nodeOf(bob)
		c.Crash(killed)
		c.AwaitDown(killed)
	})
	late := openRecipe(t, c.site, "ann", c.Live()[0].Edge)
	late.Wait(".tiptap", "")
	check("new page", late)
	ann.CheckProblems(networkProblem)
	bob.CheckProblems(networkProblem)
}
