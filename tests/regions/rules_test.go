//go:build slow

package regions

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"hawser/edge/client"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

func rulesConfig(chat, board string) string {
	return fmt.Sprintf(`
auth: {allow_anonymous: true, resume_secret: %q}
pusher: {apps: [{id: demo, key: shop, secret: %q}], cache_age: 0s}
channels:
  - {pattern: chat, subscribe: allow, publish: allow, publish_to: channel, presence: true, %s}
  - {pattern: board, subscribe: allow, publish: allow, class: state, %s}
  - {pattern: ">", subscribe: allow, publish: allow, publish_to: channel, class: history}
`, harness.Secret, homesSecret, chat, board)
}

func (r *region) apply(wantCode int, text string) string {
	r.T.Helper()
	file := filepath.Join(r.T.TempDir(), "settings.yml")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		r.T.Fatal(err)
	}
	return r.run(wantCode, "config", "apply", file)
}

func (r *homeReader) has(channel, event string) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Contains(r.events[channel], event)
}

// TestSharingChangesAtRunTime shares two channels, moves their home and makes them local again, while
// clients stay subscribed.
func TestSharingChangesAtRunTime(t *testing.T) {
	t.Parallel()
	p := startPair(t, setup{Config: rulesConfig("", "")})
	east, west := newHomeReader(t, p.East.Nodes[0], "chat"), newHomeReader(t, p.West.Nodes[0], "chat", "other")
	board, err := west.Watch(testkit.Context(t), "board")
	if err != nil {
		t.Fatal(err)
	}
	pusher := dialTranscript(t, p.West.Nodes[0], "/app/shop?protocol=7")
	pusher.send(`{"event":"pusher:subscribe","data":{"channel":"chat"}}`)
	pusher.await("subscription_succeeded")
	const moved = "home: west, home_generation: 1"
	for i, step := range []struct {
		chat, board string
		writer      *homeReader
		members     int
	}{
		{"shared: true", "", east, 3},
		{"class: history, home: east", "home: east", east, 3},
		{"class: history, " + moved, moved, east, 3},
		{"", "", west, 2},
	} {
		p.East.apply(0, rulesConfig(step.chat, step.board))
		p.West.apply(0, rulesConfig(step.chat, step.board))
		text := fmt.Sprint("step-", i)
		testkit.Eventually(t, text+" reaches both clients", func() bool {
			return step.writer.Publish(t.Context(), "chat", []byte(text)) == nil && west.has("chat", text) &&
				step.writer.has("chat", text)
		})
		pusher.await(text)
		testkit.Eventually(t, text+" has the right members", func() bool {
			all, err := west.Presence(t.Context(), "chat")
			return err == nil && len(all.Members) == step.members
		})
		if step.board != "" {
			testkit.Eventually(t, text+" replaces the state", func() bool {
				_, err := east.Update(t.Context(), "board", client.Set(text, []byte("1")))
				_, found := board.Get(text)
				return err == nil && found
			})
		}
		if step.board == moved {
			wantText(t, p.West.apply(2, rulesConfig("class: history, home: east", "")), "set home_generation to 2")
		}
	}
	west.publish("other", "1")
	west.expect("other", "1")
}
