//go:build slow

package browser

import (
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/edge/node/config"
)

// TestDemoBoard verifies that notes and cursors appear in a second tab, that notes survive a
// reload, and that a cursor disappears when its page is reloaded. A vote during an outage
// appears at once and is saved later.
func TestDemoBoard(t *testing.T) {
	t.Parallel()
	b := newBrowser(t)
	n := startNode(t, func(c *config.Config) {
		i := slices.IndexFunc(c.Channels, func(r config.ChannelRule) bool { return r.Class == config.State })
		c.Channels[i].StateLease = 10 * time.Minute // the cursor must not disappear because it expires
	})
	one, two := openDemo(b, n, "one"), openDemo(b, n, "two")
	one.Wait(`#board[data-state="active"]`, "")
	one.Fill("#name", "Ann")
	one.Fill("#board-text", "<b>ship</b> it")
	one.Click("#board-form button")
	two.Wait("#board .sticky", "<b>ship</b> it")
	b.do(command{Do: "reload", Tab: "two"}, nil)
	two.Wait("#board .sticky", "<b>ship</b> it")

	one.evaluate(
		`document.querySelector("#board").dispatchEvent(new PointerEvent("pointermove", { clientX: 1, clientY: 1 }))`,
		nil,
	)
	two.Wait("#board .cursor", "Ann")
	b.do(command{Do: "reload", Tab: "one"}, nil)
	two.Wait("#board:not(:has(.cursor))", "")
	one.Wait(`#board[data-state="active"]`, "")
	one.CheckProblems(nil)
	two.CheckProblems(nil)

	n.stop()
	two.Click("#board .vote")
	two.Wait("#board .vote", "1")
	two.Wait("#board-status", "Saving")
	n.start()
	one.Wait("#board .vote", "1")
	two.Wait("#board-status", "Saved")
	two.Click("#board .sticky button:last-child")
	two.Wait("#board:not(:has(.sticky))", "")
	one.CheckProblems(networkProblem)
	two.CheckProblems(networkProblem)
}

// TestDemoAnswer verifies that an answer continues after its writer is reloaded, and that another
// tab can stop it.
func TestDemoAnswer(t *testing.T) {
	t.Parallel()
	b, n := newBrowser(t), startNode(t)
	one, two := openDemo(b, n, "one"), openDemo(b, n, "two")
	one.Click("#answer-start")
	two.Wait("#answer", "This text is")
	b.do(command{Do: "reload", Tab: "one"}, nil)
	const start = "This text is being appended to one key of a state channel, a word at a time, " +
		"as a language model would write it."
	one.Wait("#answer", start)
	two.evaluate(`document.querySelector("#answer-stop").click()`, nil)
	for _, tab := range []*Tab{one, two} {
		tab.Wait("#answer-status", "cancelled")
		tab.CheckProblems(nil)
	}
	if first, second := one.Text("#answer"), two.Text("#answer"); first != second || !strings.HasPrefix(first, start) {
		t.Errorf("the tabs show %q and %q, want the same text", first, second)
	}
}
