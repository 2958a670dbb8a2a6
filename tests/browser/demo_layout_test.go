//go:build slow

package browser

import (
	"fmt"
	"testing"
)

// TestDemoFirstScreen verifies that a laptop shows the whole board without scrolling, even if
// the chat is long, and that the page links to the console.
func TestDemoFirstScreen(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := b.open(command{Do: "open", Tab: "laptop", URL: n.Page(), Width: 1280, Height: 800})
	tab.Wait(`#channels li[data-state="active"]`, "chat")
	checkLayout := func(when string) {
		for _, selector := range []string{"#chat-form", "#node", "#board", "#answer"} {
			var bottom float64
			tab.evaluate(fmt.Sprintf("scrollY + document.querySelector(%q).getBoundingClientRect().bottom", selector), &bottom)
			if bottom > 800 {
				t.Errorf("%s: %s ends at %v px, want at most 800", when, selector, bottom)
			}
		}
	}
	checkLayout("at first")
	tab.screenshot("demo-first-screen")
	app := n.NATS()
	for i := range 30 {
		if err := app.Publish("hw.pub.demo.chat", fmt.Appendf(nil, "message %d", i+1)); err != nil {
			t.Fatal(err)
		}
	}
	tab.Wait("#messages", "message 30")
	checkLayout("with a long chat")

	tab.Wait("#console[href]", "console")
	var link string
	tab.evaluate(`document.querySelector("#console").href`, &link)
	if want := "http://" + n.addrs.Admin + "/console/"; link != want || !tab.inView("#console") {
		t.Errorf("got the link %q, want a visible link to %q", link, want)
	}
	tab.CheckProblems(nil)
}
