package component

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"

	"hawser/edge/node/config"
)

// recorder is a component that records its calls. The step with the name in "failing" fails.
type recorder struct {
	name, failing string
	calls         *[]string
}

var errStep = errors.New("the step failed")

func (r recorder) record(step string) error {
	call := step + " " + r.name
	if *r.calls = append(*r.calls, call); call == r.failing {
		return errStep
	}
	return nil
}

func (r recorder) Close(context.Context) error { return r.record("close") }
func (r recorder) Reload(config.Config) error  { return r.record("reload") }

func (r recorder) Stage(config.Config) (Change, error) {
	return Change{Commit: func() error { return r.record("commit") }, Discard: func() { _ = r.record("discard") }}, r.record("stage")
}

func (r recorder) ListenToPeers() (stop func(), err error) {
	return func() { _ = r.record("unsubscribe") }, r.record("listen")
}

func TestCloseOrder(t *testing.T) {
	var list List
	var calls []string
	passes := map[string]Pass{"cluster": WithActors, "hooks": BeforeActors, "actors": WithActors}
	for _, name := range []string{"fabric", "cluster", "presence", "hooks", "actors", "journal"} {
		list.AddClosing(passes[name], name, recorder{name, "close presence", &calls})
	}
	list.Close(slog.New(slog.DiscardHandler))
	if got, want := strings.Join(calls, ", "), "close journal, close presence, close fabric, close hooks, close actors, close cluster"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

// A subscription ends before the components close, even if a later subscription has failed.
func TestFailedSubscription(t *testing.T) {
	var list List
	var calls []string
	list.Add("a", recorder{"a", "", &calls})
	list.Add("b", recorder{"b", "listen b", &calls})
	if err := list.ListenToPeers(); !errors.Is(err, errStep) {
		t.Errorf("got %v, want the error of the subscription", err)
	}
	list.Close(slog.New(slog.DiscardHandler))
	if got, want := strings.Join(calls, ", "), "listen a, listen b, unsubscribe a, close b, close a"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestReloadOrder(t *testing.T) {
	const all = "stage a, stage b, commit b, commit a, reload a, reload b, discard b, discard a"
	for failing, want := range map[string]string{
		"":         all,
		"reload a": all,
		"commit b": "stage a, stage b, commit b, discard b, discard a",
		"stage b":  "stage a, stage b, discard a",
	} {
		var list List
		var calls []string
		list.Add("a", recorder{"a", failing, &calls})
		list.Add("b", recorder{"b", failing, &calls})
		err := list.Reload(config.Default())
		if got := strings.Join(calls, ", "); got != want || errors.Is(err, errStep) != (failing != "") {
			t.Errorf("failing step %q: got %s and the error %v, want %s", failing, got, err, want)
		}
	}
}
