//go:build slow

package browser

import (
	"fmt"
	"testing"
)

// countMeasurements is a script that counts the frames of the page and the reads of
// scrollHeight. A read that follows a change forces the browser to lay out the page.
const countMeasurements = `{
	window.counts = { frames: 0, reads: 0 };
	const { get } = Object.getOwnPropertyDescriptor(Element.prototype, "scrollHeight");
	Object.defineProperty(Element.prototype, "scrollHeight", { get() { counts.reads++; return get.call(this); } });
	const count = () => { counts.frames++; requestAnimationFrame(count); };
	count();
}`

// distanceFromEnd is a script that waits for the next frame and returns the number of pixels
// below the visible part of the chat and of the event log.
const distanceFromEnd = `new Promise(requestAnimationFrame).then(() => [document.querySelector("#messages"), document.querySelector("#events").closest(".scroll")]
	.map((box) => Math.round(box.scrollHeight - box.scrollTop - box.clientHeight)))`

// TestBusyChannel verifies that the demo page follows a burst of messages without a layout
// for each message, and that it does not scroll while the visitor reads older messages.
func TestBusyChannel(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab, app := openDemo(b, n, "one"), n.NATS()
	burst := func(name string, count int) {
		for i := range count {
			if err := app.Publish("hw.pub.demo.chat", fmt.Appendf(nil, "%s %d", name, i+1)); err != nil {
				t.Fatal(err)
			}
		}
		tab.Wait("#messages", fmt.Sprint(name, " ", count))
	}

	tab.evaluate(countMeasurements, nil)
	burst("first", 150)
	var counts struct{ Frames, Reads int }
	tab.evaluate("counts", &counts)
	// In one frame, each of the two lists is measured once before and once after its changes.
	if counts.Reads > 4*(counts.Frames+1) {
		t.Errorf("got %d measurements in %d frames, want at most 4 per frame", counts.Reads, counts.Frames)
	}
	var below [2]int
	tab.evaluate(distanceFromEnd, &below)
	if below[0] > 1 || below[1] > 1 {
		t.Errorf("the chat and the log are %v px from their ends, want both at the end", below)
	}

	tab.evaluate(`document.querySelector("#messages").scrollTop = 0`, nil)
	burst("second", 10)
	tab.evaluate(distanceFromEnd, &below)
	if below[0] < 1000 || below[1] > 1 {
		t.Errorf("the chat and the log are %v px from their ends, want only the log at the end", below)
	}

	tab.say("my own message")
	tab.Wait("#messages li.mine", "my own message")
	tab.evaluate(distanceFromEnd, &below)
	if below[0] > 1 {
		t.Errorf("the chat is %d px from its end, want it to show the visitor's own message", below[0])
	}
	tab.CheckProblems(nil)
}
