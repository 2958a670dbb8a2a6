package embedded

import (
	"errors"
	"log/slog"
	"testing"

	"github.com/nats-io/nats.go"

	"hawser/proto/support/conditions"
	"hawser/tests/testkit"
)

// Without TLS there is no gate, so nothing would restrict a backend that logs in with an API key.
func TestServerWithoutGateRefusesAPIKeys(t *testing.T) {
	e, err := Start(t.Context(), Options{NodeID: "n1", Config: Config{Listen: testkit.Host(t) + ":0"}},
		conditions.NewLog(slog.New(slog.DiscardHandler)))
	if err != nil {
		t.Fatal(err)
	}
	defer e.Close()
	for _, c := range []struct {
		login nats.Option
		want  error
	}{
		{nats.UserInfo("demo", "hwk_key"), nats.ErrAuthorization},
		{nats.Token("hwk_key"), nats.ErrAuthorization},
		{nats.UserInfo("demo", "dev"), nil},
	} {
		nc, err := nats.Connect(e.URL(), c.login, nats.Timeout(testkit.Patience))
		if !errors.Is(err, c.want) {
			t.Errorf("got %v, want %v", err, c.want)
		}
		nc.Close()
	}
}
