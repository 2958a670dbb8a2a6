package embedded

import (
	"testing"

	"github.com/nats-io/nats-server/v2/server"

	"hawser/tests/testkit"
)

// TestOverlappingSubscriptionsAreCounted also verifies which versions of nats-server need countSubscriptions.
func TestOverlappingSubscriptionsAreCounted(t *testing.T) {
	e, js := startWithClient(t, standaloneOptions(t))
	for _, subject := range []string{"a.>", "a.*", "a.b", "a.other"} {
		must(js.Conn().SubscribeSync(subject))
	}
	must(js.Conn().QueueSubscribeSync("a.b", "group"))
	if err := js.Conn().FlushWithContext(testkit.Context(t)); err != nil {
		t.Fatal(err)
	}
	const want = 4
	account := e.server.GlobalAccount()
	if got := countSubscriptions(account, "a.b"); got != want {
		t.Errorf("got %d subscriptions, want %d", got, want)
	}
	if got, isFixed := account.Interest("a.b"), server.VERSION != "2.15.3"; (got == want) != isFixed {
		t.Errorf("Account.Interest of nats-server %s counts %d of %d subscriptions; correct the list of faults in INTERNALS.md",
			server.VERSION, got, want)
	}
}
