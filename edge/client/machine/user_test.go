package machine

import (
	"strings"
	"testing"
)

func TestUserChangedRestartsEveryConnection(t *testing.T) {
	const restart = "stop stable timer, disconnect, enter suspended, retry after 0s+0s"
	for name, tc := range map[string]struct {
		before Event
		want   string
	}{
		"connected": {StableDue{}, "end session, " + restart},
		"moving":    {MoveRequested{Attempt: 1}, "end session, cancel move, " + restart},
		"stalled":   {Stalled{Attempt: 1}, "end session, " + restart},
		"closed":    {CloseCalled{}, ""},
	} {
		var m Machine
		for _, ev := range []Event{ConnectCalled{}, Established{Attempt: 1}, tc.before} {
			m, _ = m.Step(ev)
		}
		m, effects := m.Step(UserChanged{})
		if got := describe(effects); got != tc.want {
			t.Errorf("%s: got %q, want %q", name, got, tc.want)
		}
		if _, effects = m.Step(RetryDue{}); strings.Contains(describe(effects), "dial") != (tc.want != "") {
			t.Errorf("%s: got %q at the retry", name, describe(effects))
		}
	}
}
