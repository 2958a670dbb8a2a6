package channelrule

import (
	"maps"
	"reflect"
	"strings"
	"testing"
	"time"

	"hawser/proto/names"
	"hawser/proto/support/bytesize"
)

// TestReleasedDefaults lists the defaults literally, because the settings digests of all releases
// depend on them.
func TestReleasedDefaults(t *testing.T) {
	fire := Rule{Publish: Refuse, PublishTo: ToApp, Slow: Disconnect, WhenDegraded: ServeDegraded, Class: Fire, Data: AutoData}
	history, state := fire, fire
	history.Class, history.Storage, history.HistoryMessages, history.HistoryChannels = History, OnFile, 256, 1_000_000
	history.HistoryAge, history.HistoryBytes = 24*time.Hour, 256*bytesize.MiB
	state.Class, state.Storage, state.PublishTo = State, OnFile, ToChannel
	state.StateAge, state.StateBytes, state.StateLease = Forever, 256*bytesize.MiB, 20*time.Second
	for class, want := range map[Class]Rule{"": fire, History: history, State: state} {
		if got := (Rule{Class: class}).Resolve(); got != want || got.Resolve() != want {
			t.Errorf("class %q: got %+v, want %+v", class, got, want)
		}
	}
}

func TestOptions(t *testing.T) {
	history := maps.Collect(Rule{Class: History, Sender: true}.Resolve().Options)
	state := maps.Collect(Rule{Class: State}.Resolve().Options)
	if history["sender"] != "true" || history["history_age"] != "24h" || history["state_age"] != "" || state["state_bytes"] != "256MiB" {
		t.Errorf("got %v and %v", history, state)
	}
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Rule]()) {
		key, _, _ := strings.Cut(field.Tag.Get("yaml"), ",")
		_, inHistory := history[key]
		if _, inState := state[key]; (inHistory || inState) == (key == "-") {
			t.Errorf("%s: listed for history %v, for state %v", field.Name, inHistory, inState)
		}
	}
}

func TestFind(t *testing.T) {
	rules := []Rule{
		{Pattern: "chat.>", Scope: &names.Scope{Tenants: map[string]bool{"other": true}}},
		{Pattern: "chat.private", Subscribe: Refuse},
		{Pattern: "chat.*", Subscribe: ByToken},
		{Pattern: "log.>", Subscribe: Allow},
	}
	for channel, want := range map[string]string{
		"chat.private": "chat.private", "chat.red": "chat.*", "log.a.b": "log.>", "log": "", "chat.red.1": "", "news": "",
	} {
		if r, known := Find(rules, "acme", channel); r.Pattern != want || known != (want != "") {
			t.Errorf("%s: got rule %q, known %v, want %q", channel, r.Pattern, known, want)
		}
	}
	if r, _ := Find(rules, "other", "chat.red"); r != &rules[0] {
		t.Errorf("got rule %q, want the rule whose scope includes the tenant", r.Pattern)
	}
}
