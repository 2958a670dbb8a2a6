//go:build slow

package browser

import "testing"

func TestDemoPublishesAsTyped(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	received := n.listen("news")
	tab := openDemo(b, n, "one")
	tab.Click("#subscribe")
	tab.Wait(`#channels li[data-state="active"]`, "news")
	for _, text := range exactPayloads {
		tab.Fill("#data", text)
		tab.DoubleClick("#publish-form button.primary")
		wantNext(t, received, text)
	}
	tab.Wait("#events", `"id":9007199254740993,"price":1.10`)
	tab.CheckProblems(nil)
}

// TestDemoRecovers verifies that the chat works again, without old error messages, after each way to interrupt it.
func TestDemoRecovers(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	tab := openDemo(b, n, "one")
	tab.say("before")
	tab.Wait("#messages", "before")
	tab.Click(`#channels button[aria-label="Unsubscribe from chat"]`)
	tab.Wait("#chat-note", "not subscribed")
	tab.Fill("#channel", "chat")
	tab.Click("#subscribe")
	tab.Wait("#chat-note:empty", "")
	tab.say("after")
	tab.Wait("#messages", "after")
	tab.Wait("#messages", "before")

	tab.Click("#toggle")
	tab.Wait("#status-text", "Disconnected")
	tab.say("too early")
	tab.Wait("#chat-note", "Not sent")
	tab.Click("#toggle")
	tab.Wait("#chat-note:empty", "")

	tab.Click("details:has(#tenant) summary")
	tab.Fill("#tenant", "a b/c")
	tab.Click("#settings-form button")
	tab.Wait("#last-error", "A tenant name can contain only")
	tab.say("still here")
	tab.Wait("#messages", "still here")
	tab.CheckProblems(nil)
}
