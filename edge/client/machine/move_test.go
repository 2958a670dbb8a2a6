package machine

import (
	"time"

	"hawser/proto/cause"
)

// moveStories returns the TestStep scenarios for moves. Each starts with attempt 1
// connected and one earlier failure.
func moveStories() []story {
	m := Machine{state: Connected, newest: 1, attempt: 1, failures: 1}
	asked := func(attempt int, url string) Event {
		return MoveRequested{attempt, Destination{URL: url, Within: time.Second}}
	}
	redirected := lostBy(1, cause.Moved, 0)
	redirected.End.URL = "ws://b"
	renewing := m
	renewing.CanRenew = true
	return []story{
		{"a move whose token is rejected is repeated once with a new token", renewing, []line{
			{asked(1, "b"), "move 2 b"},
			{lostBy(2, cause.BadToken, 0), "release commands, move 3 b rejected"},
			{lostBy(3, cause.TokenExpired, 0), "release commands"},
			{asked(1, "b"), "move 4 b expired"},
			{Established{Attempt: 4}, ""},
			{MoveReady{4}, "finish move 1s"},
			{asked(4, "c"), "move 5 c"},
		}},
		{"a move that finds the session ended stops the client", m, []line{
			{asked(1, "b"), "move 2 b"},
			{lostBy(2, cause.Kicked, 0), "disconnect, stop stable timer, enter failed"},
		}},
		{"a fixed token is not tried again", m, []line{
			{asked(1, "b"), "move 2 b"},
			{lostBy(2, cause.BadToken, 0), "release commands"},
		}},
		{"a move", m, []line{
			{asked(1, "b"), "move 2 b"},
			{Established{Attempt: 2}, ""},
			{MoveReady{2}, "finish move 1s"},
			{lostBy(1, cause.ClientClosed, 0), ""},
			{StableDue{}, ""},
			{lostBy(2, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+0s"},
			{RetryDue{}, "enter connecting, dial 3"},
		}},
		{"events of a move that are late, or of no attempt, mean nothing", m, []line{
			{asked(7, "b"), ""},
			{MoveReady{0}, ""},
			{MoveReady{2}, ""},
			{asked(1, "b"), "move 2 b"},
			{asked(1, "b"), ""},
			{MoveReady{2}, "finish move 1s"},
			{MoveReady{2}, ""},
			{asked(1, "c"), ""},
		}},
		{"a move that does not arrive leaves things as they are", m, []line{
			{asked(1, "b"), "move 2 b"},
			{lostBy(2, cause.Forbidden, 0), "release commands"},
			{asked(1, "b"), "move 3 b"},
			{lostBy(3, cause.PeerLost, 0), "release commands"},
			{lostBy(1, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
		}},
		{"one that fails after it fenced is a loss", m, []line{
			{asked(1, "b"), "move 2 b"},
			{Established{Attempt: 2}, ""},
			{lostBy(2, cause.PeerLost, 0), "disconnect, stop stable timer, enter suspended, retry after 0s+1s"},
			{lostBy(1, cause.ClientClosed, 0), ""},
			{RetryDue{}, "enter connecting, dial 3"},
		}},
		{"another goal replaces the first, until that has fenced", m, []line{
			{asked(1, "b"), "move 2 b"},
			{asked(1, "c"), "cancel move, move 3 c"},
			{Established{Attempt: 2}, ""},
			{lostBy(2, cause.PeerLost, 0), ""},
			{Established{Attempt: 3}, ""},
			{asked(1, "d"), ""},
			{MoveReady{3}, "finish move 1s"},
		}},
		{"what the other connection asks for comes next", m, []line{
			{asked(1, "b"), "move 2 b"},
			{Established{Attempt: 2}, ""},
			{asked(2, "c"), ""},
			{MoveReady{2}, "finish move 1s, move 3 c"},
			{Established{Attempt: 3}, ""},
			{MoveReady{3}, "finish move 1s"},
		}},
		{"a connection that ends under its move leaves it to succeed", m, []line{
			{asked(1, "b"), "move 2 b"},
			{lostBy(1, cause.Moved, 0), ""},
			{asked(1, "c"), ""},
			{Established{Attempt: 2}, ""},
			{MoveReady{2}, "finish move 1s"},
		}},
		{"or to fail", m, []line{
			{asked(1, "b"), "move 2 b"},
			{lostBy(1, cause.Moved, 0), ""},
			{lostBy(2, cause.Overload, 3*time.Second), "stop stable timer, enter suspended, retry after 3s+1s"},
		}},
		{"stop is obeyed under a move", m, []line{
			{asked(1, "b"), "move 2 b"},
			{lostBy(1, cause.Replaced, 0), "cancel move, stop stable timer, enter failed"},
			{lostBy(2, cause.ClientClosed, 0), ""},
		}},
		{"but replaced by its own move is no stop", m, []line{
			{asked(1, "b"), "move 2 b"},
			{Established{Attempt: 2}, ""},
			{lostBy(1, cause.Replaced, 0), ""},
			{MoveReady{2}, "finish move 1s"},
		}},
		{"and kicked is one", m, []line{
			{asked(1, "b"), "move 2 b"},
			{Established{Attempt: 2}, ""},
			{lostBy(1, cause.Kicked, 0), "cancel move, stop stable timer, enter failed"},
		}},
		{"replaced by a move that was given up, and then by another client", m, []line{
			{asked(1, "b"), "move 2 b"},
			{asked(1, "c"), "cancel move, move 3 c"},
			{unanswered(2), "start stable timer"},
			{Established{Attempt: 3}, ""},
			{MoveReady{3}, "finish move 1s"},
			{lostBy(3, cause.Replaced, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
			{RetryDue{}, "enter connecting, dial 4"},
			{Established{Attempt: 4}, "start stable timer, enter connected"},
			{lostBy(4, cause.Replaced, 0), "stop stable timer, enter failed"},
		}},
		{"replaced by a move that had no answer in time", m, []line{
			{StableDue{}, ""},
			{asked(1, "b"), "move 2 b"},
			{unanswered(2), "release commands, start stable timer"},
			{lostBy(1, cause.Replaced, 0), "stop stable timer, enter suspended, retry after 0s+0s"},
		}},
		{"replaced long after such a move", m, []line{
			{asked(1, "b"), "move 2 b"},
			{unanswered(2), "release commands, start stable timer"},
			{StableDue{}, ""},
			{lostBy(1, cause.Replaced, 0), "stop stable timer, enter failed"},
		}},
		{"replaced by a move that ended when the client was suspended", m, []line{
			{asked(1, "b"), "move 2 b"},
			{asked(1, "c"), "cancel move, move 3 c"},
			{lostBy(3, cause.PeerLost, 0), "release commands"},
			{lostBy(1, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
			{unanswered(2), ""},
			{RetryDue{}, "enter connecting, dial 4"},
			{Established{Attempt: 4}, "start stable timer, enter connected"},
			{lostBy(4, cause.Replaced, 0), "stop stable timer, enter suspended, retry after 0s+2s"},
		}},
		{"close in the middle", m, []line{
			{asked(1, "b"), "move 2 b"},
			{CloseCalled{}, "cancel move, stop stable timer, disconnect, enter closed"},
			{asked(1, "c"), ""},
			{MoveReady{2}, ""},
		}},
		{"a url is good for one attempt", m, []line{
			{redirected, "stop stable timer, enter suspended, retry after 0s+0s"},
			{RetryDue{}, "enter connecting, dial 2 ws://b"},
			{lostBy(2, cause.PeerLost, 0), "stop stable timer, enter suspended, retry after 0s+1s"},
			{RetryDue{}, "enter connecting, dial 3"},
		}},
		{"no move without a connection", Machine{state: Suspended, newest: 1, attempt: 1}, []line{
			{asked(1, "b"), ""},
		}},
	}
}
