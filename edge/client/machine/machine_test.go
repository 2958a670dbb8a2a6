package machine

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"hawser/proto/cause"
)

// lostBy returns the event for attempt n ending with the given code.
func lostBy(n int, code cause.Code, after time.Duration) Lost {
	end := EndOf(code)
	end.RetryAfter = after
	return Lost{n, end}
}

// unanswered returns the event for attempt n ending after it sent the connect command but
// before it got a response.
func unanswered(n int) Lost {
	ev := lostBy(n, cause.PeerLost, 0)
	ev.End.Unanswered = true
	return ev
}

func describe(effects []Effect) string {
	var out []string
	for _, e := range effects {
		switch e := e.(type) {
		case Enter:
			out = append(out, "enter "+e.State.String())
		case Dial:
			out = append(out, strings.TrimSpace(fmt.Sprintf("dial %d %s", e.Attempt, e.Token+TokenReason(e.URL))))
		case StartMove:
			out = append(out, strings.TrimSpace(fmt.Sprintf("move %d %s %s", e.Attempt, e.To.URL, e.Token)))
		case CancelMove:
			out = append(out, "cancel move")
		case ReleaseCommands:
			out = append(out, "release commands")
		case FinishMove:
			out = append(out, fmt.Sprintf("finish move %v", e.Within))
		case StartRetryTimer:
			out = append(out, fmt.Sprintf("retry after %v+%v", e.Floor, e.Jitter))
		case StartStableTimer:
			out = append(out, "start stable timer")
		case StopStableTimer:
			out = append(out, "stop stable timer")
		case EndSession:
			out = append(out, "end session")
		case Disconnect:
			out = append(out, "disconnect")
		}
	}
	return strings.Join(out, ", ")
}

// story is a test scenario for the state machine. Each line holds one event and its
// expected effects.
type story struct {
	name  string
	m     Machine
	lines []line
}

type line struct {
	event Event
	want  string
}

func TestStep(t *testing.T) {
	const second = time.Second
	failedURL := func(n int, more bool, spent time.Duration) Lost {
		ev := lostBy(n, cause.PeerLost, 0)
		ev.End.MoreURLs, ev.End.Spent = more, spent
		return ev
	}
	stories := []story{
		{"the backoff grows by rounds, and a slow round replaces up to half of it", Machine{state: Connecting, newest: 1, attempt: 1, failures: 4}, []line{
			{failedURL(1, true, 0), "stop stable timer, enter suspended, retry after 0s+0s"},
			{RetryDue{}, "enter connecting, dial 2"},
			{failedURL(2, false, second), "stop stable timer, enter suspended, retry after 0s+7s"},
			{RetryDue{}, "enter connecting, dial 3"},
			{failedURL(3, false, 14*second), "stop stable timer, enter suspended, retry after 0s+8s"},
		}},
		{"planned closes reset the backoff, unless they keep coming", Machine{state: Connected, newest: 1, attempt: 1, failures: 9, planned: 2}, []line{
			{lostBy(1, cause.Shutdown, second), "stop stable timer, enter suspended, retry after 1s+500ms"},
			{RetryDue{}, "enter connecting, dial 2"},
			{Established{Attempt: 2}, "start stable timer, enter connected"},
			{lostBy(2, cause.Shutdown, second), "stop stable timer, enter suspended, retry after 1s+1s"},
		}},
		{"replaced by an attempt of its own that a node read late, and then by another client", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{unanswered(1), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{RetryDue{}, "enter connecting, dial 2"},
			{Established{Attempt: 2}, "start stable timer, enter connected"},
			{lostBy(2, cause.Replaced, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
			{RetryDue{}, "enter connecting, dial 3"},
			{Established{Attempt: 3}, "start stable timer, enter connected"},
			{lostBy(3, cause.Replaced, 0), "stop stable timer, enter failed"},
		}},
		{"over the user's limit, which no attempt of its own explains", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{unanswered(1), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{RetryDue{}, "enter connecting, dial 2"},
			{Established{Attempt: 2}, "start stable timer, enter connected"},
			{lostBy(2, cause.SessionLimit, 0), "stop stable timer, enter failed"},
		}},
		{"replaced by two attempts of its own", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{unanswered(1), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{RetryDue{}, "enter connecting, dial 2"},
			{unanswered(2), "stop stable timer, enter suspended, retry after 0s+1s"},
			{RetryDue{}, "enter connecting, dial 3"},
			{Established{Attempt: 3}, "start stable timer, enter connected"},
			{lostBy(3, cause.Replaced, 0), "stop stable timer, enter suspended, retry after 0s+2s"},
			{RetryDue{}, "enter connecting, dial 4"},
			{Established{Attempt: 4}, "start stable timer, enter connected"},
			{lostBy(4, cause.Replaced, 0), "stop stable timer, enter suspended, retry after 0s+4s"},
			{RetryDue{}, "enter connecting, dial 5"},
			{Established{Attempt: 5}, "start stable timer, enter connected"},
			{lostBy(5, cause.Replaced, 0), "stop stable timer, enter failed"},
		}},
		{"replaced long after an attempt that was not answered", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{unanswered(1), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{RetryDue{}, "enter connecting, dial 2"},
			{Established{Attempt: 2}, "start stable timer, enter connected"},
			{StableDue{}, ""},
			{lostBy(2, cause.Replaced, 0), "stop stable timer, enter failed"},
		}},
		{"a life without trouble", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{Established{Attempt: 1}, "start stable timer, enter connected"},
			{StableDue{}, ""},
			{CloseCalled{}, "stop stable timer, disconnect, enter closed"},
			{lostBy(1, cause.ClientClosed, 0), ""},
			{ConnectCalled{}, ""},
			{CloseCalled{}, ""},
		}},
		{"backoff doubles to its most, and the floor is kept apart", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{lostBy(1, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{RetryDue{}, "enter connecting, dial 2"},
			{lostBy(2, cause.Overload, 3*second), "stop stable timer, enter suspended, retry after 3s+1s"},
			{RetryDue{}, "enter connecting, dial 3"},
			{lostBy(3, cause.Shutdown, 0), "stop stable timer, enter suspended, retry after 0s+2s"},
			{RetryDue{}, "enter connecting, dial 4"},
			{lostBy(4, cause.Internal, 0), "stop stable timer, enter suspended, retry after 0s+4s"},
			{RetryDue{}, "enter connecting, dial 5"},
			{lostBy(5, cause.PongTimeout, 0), "stop stable timer, enter suspended, retry after 0s+8s"},
			{RetryDue{}, "enter connecting, dial 6"},
			{lostBy(6, cause.SlowConsumer, 0), "stop stable timer, enter suspended, retry after 0s+16s"},
			{RetryDue{}, "enter connecting, dial 7"},
			{lostBy(7, cause.RateLimited, 0), "stop stable timer, enter suspended, retry after 0s+20s"},
			{RetryDue{}, "enter connecting, dial 8"},
			{lostBy(8, cause.ConnectTimeout, 0), "stop stable timer, enter suspended, retry after 0s+20s"},
		}},
		{"a connection that flaps is a failure until it is stable", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{Established{Attempt: 1}, "start stable timer, enter connected"},
			{lostBy(1, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+0s"},
			{RetryDue{}, "enter connecting, dial 2"},
			{Established{Attempt: 2}, "start stable timer, enter connected"},
			{lostBy(2, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
			{RetryDue{}, "enter connecting, dial 3"},
			{Established{Attempt: 3}, "start stable timer, enter connected"},
			{StableDue{}, ""},
			{lostBy(3, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+0s"},
		}},
		{"the server's own delay counts, also the first time", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{Established{Attempt: 1}, "start stable timer, enter connected"},
			{StableDue{}, ""},
			{lostBy(1, cause.Shutdown, 3*second), "stop stable timer, enter suspended, retry after 3s+500ms"},
			{RetryDue{}, "enter connecting, dial 2"},
			{lostBy(2, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
		}},
		{"stop is obeyed, and the application may start over", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{Established{Attempt: 1}, "start stable timer, enter connected"},
			{lostBy(1, cause.Kicked, 0), "stop stable timer, enter failed"},
			{RetryDue{}, ""},
			{ConnectCalled{}, "enter connecting, dial 2"},
		}},
		{"a refused token is replaced, three times at most", Machine{CanRenew: true, MaxRejections: 3}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{lostBy(1, cause.BadToken, 0), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{RetryDue{}, "enter connecting, dial 2 rejected"},
			{lostBy(2, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
			{RetryDue{}, "enter connecting, dial 3"},
			{lostBy(3, cause.TokenExpired, 0), "stop stable timer, enter suspended, retry after 0s+2s"},
			{RetryDue{}, "enter connecting, dial 4 expired"},
			{lostBy(4, cause.BadToken, 0), "stop stable timer, enter failed"},
		}},
		{"an accepted token forgives the refusals before it", Machine{CanRenew: true, MaxRejections: 2}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{lostBy(1, cause.BadToken, 0), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{RetryDue{}, "enter connecting, dial 2 rejected"},
			{Established{Attempt: 2}, "start stable timer, enter connected"},
			{lostBy(2, cause.TokenExpired, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
			{RetryDue{}, "enter connecting, dial 3 expired"},
		}},
		{"without a callback a refused token is the end", Machine{MaxRejections: 3}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{lostBy(1, cause.BadToken, 0), "stop stable timer, enter failed"},
		}},
		{"late events of an older attempt change nothing", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{lostBy(1, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{Established{Attempt: 1}, ""},
			{RetryDue{}, "enter connecting, dial 2"},
			{lostBy(1, cause.Kicked, 0), ""},
			{Established{Attempt: 1}, ""},
			{StableDue{}, ""},
			{ConnectCalled{}, ""},
			{RetryDue{}, ""},
			{Established{Attempt: 2}, "start stable timer, enter connected"},
			{Established{Attempt: 2}, ""},
		}},
		{"close while waiting", Machine{}, []line{
			{ConnectCalled{}, "enter connecting, dial 1"},
			{lostBy(1, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+500ms"},
			{CloseCalled{}, "stop stable timer, disconnect, enter closed"},
			{RetryDue{}, ""},
		}},
	}
	for _, story := range append(stories, moveStories()...) {
		t.Run(story.name, func(t *testing.T) {
			m := story.m
			for i, l := range story.lines {
				var effects []Effect
				m, effects = m.Step(l.event)
				if got := describe(effects); got != l.want {
					t.Fatalf("line %d, %T: got %q, want %q", i, l.event, got, l.want)
				}
			}
		})
	}
}

func TestStepFollowsTheTable(t *testing.T) {
	want := map[cause.Advice]State{cause.Retry: Suspended, cause.Token: Suspended, cause.Stop: Failed}
	for _, row := range cause.All() {
		m := Machine{state: Connected, attempt: 1, CanRenew: true, MaxRejections: 2}
		if m, _ = m.Step(lostBy(1, row.Code, 0)); m.state != want[row.Advice] {
			t.Errorf("%v: got %v, want %v", row.Name, m.state, want[row.Advice])
		}
	}
}

func TestBackoffIsBounded(t *testing.T) {
	for n := range 200 {
		if d := Backoff(n); d < BackoffFirst || d > BackoffMost {
			t.Errorf("Backoff(%d) = %v: want %v to %v", n, d, BackoffFirst, BackoffMost)
		}
	}
}
