//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"

	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// pusherReloadConfig has the last rule and the origins of the starter configuration. The
// placeholder stands for more settings of the first app.
const pusherReloadConfig = `
edge: {origins: ["https://app.example.org"]}
channels: [{pattern: ">", subscribe: token}]
pusher:
  cache_age: 0s
  apps:
    - {id: shop, key: shop, secret: shop-secret-of-the-tests, public_channels: true%s}
    - {id: blog, key: blog, secret: blog-secret-of-the-tests}
`

// TestPusherAddedWebhook verifies that a webhook from a reload takes the existing members into
// account, and that it receives each channel's events in order.
func TestPusherAddedWebhook(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	received := map[string][]string{} // the names of the events of each channel
	backend := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		var body struct {
			Events []struct{ Name, Channel string }
		}
		if err := json.NewDecoder(r.Body).Decode(&body); err != nil {
			t.Error(err)
		}
		mu.Lock()
		defer mu.Unlock()
		for _, e := range body.Events {
			received[e.Channel] = append(received[e.Channel], e.Name)
		}
	}))
	t.Cleanup(backend.Close)
	h := harness.Start(t, harness.Setup{Config: fmt.Sprintf(pusherReloadConfig, "")})
	const user = `{"user_id":"u"}`
	leave := func(s *pusherSocket, channel string) {
		s.send("pusher:unsubscribe", "", map[string]string{"channel": channel})
	}

	dialPusher(t, h, "shop", "Origin", "http://"+h.Edge).want("pusher:connection_established") // as React Native does
	blog := connectPusher(t, h, "blog")
	blog.subscribe("news", "", "")
	blog.want(`"code":4009`, "public_channels")
	first := connectPusher(t, h, "shop")
	first.join("news", "")
	first.join("presence-leave", user)
	first.join("presence-stay", user)

	h.Configure(fmt.Sprintf(pusherReloadConfig, ", webhook_url: "+backend.URL))
	h.Signal(syscall.SIGHUP)
	testkit.Eventually(t, "the configuration is reloaded", func() bool {
		return h.Log.Find("configuration reloaded") != nil
	})
	second := connectPusher(t, h, "shop")
	second.join("presence-stay", user)
	want := map[string][]string{"news": {"channel_vacated"}, "presence-leave": {"member_removed", "channel_vacated"}}
	var fresh []string
	for i := range 20 {
		fresh = append(fresh, fmt.Sprint("presence-", i))
		second.join(fresh[i], user)
		want[fresh[i]] = []string{"channel_occupied", "member_added", "member_removed", "channel_vacated"}
	}
	await := func(event string, channels ...string) {
		t.Helper()
		testkit.Eventually(t, event+" arrives for "+strings.Join(channels, ", "), func() bool {
			mu.Lock()
			defer mu.Unlock()
			return !slices.ContainsFunc(channels, func(c string) bool { return !slices.Contains(received[c], event) })
		})
	}
	await("member_added", fresh...)
	for _, channel := range append(fresh, "presence-stay") {
		leave(second, channel)
	}
	leave(first, "news")
	leave(first, "presence-leave")
	await("channel_vacated", append(fresh, "news", "presence-leave")...)
	mu.Lock()
	defer mu.Unlock()
	if fmt.Sprint(received) != fmt.Sprint(want) {
		t.Errorf("got %v, want %v", received, want)
	}
}
