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

// recipeSite serves a recipe's script at /USER?url=URL. It also serves
// tokens that grant the channel.
func recipeSite(t *testing.T, script, channel string) http.Handler {
	t.Helper()
	const esbuild = "node_modules/.bin/esbuild" // in the SDK's directory, where run starts it
	modules, err := filepath.Abs("js/node_modules")
	if err != nil {
		t.Fatal(err)
	}
	if _, err := os.Stat(filepath.Join(sdk, esbuild)); err != nil {
		missing(t, "esbuild: run npm ci in edge/client/js")
	}
	// The aliases give Tiptap and the provider the same copy of Yjs.
	bundle := exec.Command(esbuild, "--bundle", "--format=esm", "--loader=jsx", "--jsx=automatic", "--log-level=error", "--alias:yjs=yjs", "--alias:y-protocols=y-protocols")
	bundle.Env = append(os.Environ(), "NODE_PATH="+modules)
	bundle.Stdin = strings.NewReader(strings.NewReplacer(
		`url="ws://127.0.0.1:8080/ws/demo"`, `url={new URLSearchParams(location.search).getAll("url")}`,
		`"ws://127.0.0.1:8080/ws/demo"`, `new URLSearchParams(location.search).getAll("url")`,
		`"/token"`, `"/token" + location.pathname`,
	).Replace(script))
	files := map[string]string{"/page.js": run(t, bundle)}
	for _, user := range []string{"ann", "bob"} {
		files["/"+user] = `<!doctype html><meta charset="utf-8"><div id="editor"></div><output></output><script type="module" src="/page.js"></script>`
		files["/token/"+user] = harness.MintToken(t, "--user", user, "--sub", channel, "--pub", channel)
	}
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if path.Ext(r.URL.Path) == ".js" {
			w.Header().Set("Content-Type", "text/javascript")
		}
		io.WriteString(w, files[r.URL.Path])
	})
}

// recipeConfig returns a recipe's configuration with the secret of the tests.
func recipeConfig(t *testing.T, recipe string) string {
	secret := strconv.Quote(harness.Secret)
	return strings.Replace(recipeBlock(t, recipe, "hawser.yml"), "hmac_secret_file: secret", "hmac_secret: "+secret+", resume_secret: "+secret, 1)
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

// TestBoardRecipe runs the page of the live-board recipe. A user types into a controlled input
// and votes while no response arrives. No letter is lost, and the caret stays in place.
func TestBoardRecipe(t *testing.T) {
	t.Parallel()
	newBrowser(t) // skips the test if there is no browser
	script := recipeBlock(t, "live-board", "Board.jsx") + `import { createRoot } from "react-dom/client"; createRoot(document.querySelector("div")).render(<App />);`
	site := httptest.NewServer(recipeSite(t, script, "board:1"))
	t.Cleanup(site.Close)
	n := harness.Start(t, harness.Setup{Command: "dev", Config: recipeConfig(t, "live-board"), Args: []string{"--nodes=1", "--node.log_format=json", "--edge.origins=" + site.URL}})
	network := newOutage(t)
	ann, bob := openRecipe(t, site.URL, "ann", network.forward(n.Edge)), openRecipe(t, site.URL, "bob", n.Edge)
	ann.Click("main > button")
	bob.Click("text=Votes: 0")
	ann.Wait("button", "Votes: 1")
	ann.Wait("mark", "bob")

	network.begin()
	ann.Click("input")
	ann.Type("brown fox jumps")
	ann.Press("input", "Home")
	ann.Type("the quick ")
	ann.Click("text=Votes: 1")
	ann.Wait("output", "Saving")
	network.end()
	for _, tab := range []*Tab{ann, bob} {
		tab.Wait("output", "Saved")
		tab.Wait(`input[value="the quick brown fox jumps"] + button`, "Votes: 2")
		tab.CheckProblems(networkProblem)
	}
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
					if _, err := tab.browser.driver.do(command{Profile: tab.browser.profile, Do: "type", Tab: tab.name, Value: string(key)}); err != nil {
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
