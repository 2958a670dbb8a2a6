package check

import (
	"slices"
	"time"

	"hawser/sim/event"
)

// account describes a connection that the session journal lists as open.
type account struct {
	session     string
	node        string
	incarnation int64 // identifies which start of the node's process opened the connection
	generation  int64
	opened      time.Duration
}

// closedAccount identifies a connection that the journal has recorded as closed.
type closedAccount struct {
	node       string
	generation int64
}

// maxPast is the number of closed connections retained per session.
const maxPast = 8

// journal tracks which connections the session journal lists as open and which client owns
// each session.
type journal struct {
	runState *runState
	open     map[string][]*account      // open connections by session, oldest first
	past     map[string][]closedAccount // recently closed connections by session
	owners   map[string]string          // the client that most recently connected to each session

	// These fields describe the current event.
	closed *account // the connection that a JournalClosed event closed
	double bool     // the event opened a connection that was already open, or closed an unknown connection
	twice  bool     // the connection had already been closed
}

func newJournal(s *runState) *journal {
	return &journal{runState: s, open: make(map[string][]*account), past: make(map[string][]closedAccount), owners: make(map[string]string)}
}

func (j *journal) observe(e *event.Event) {
	j.closed, j.double, j.twice = nil, false, false
	switch e.Kind {
	case event.Connected, event.Moved:
		if e.Session != "" {
			j.owners[e.Session] = e.Client
		}
	case event.JournalOpened:
		j.begin(e)
	case event.JournalClosed:
		end := closedAccount{e.Node, e.N}
		if j.twice = slices.Contains(j.past[e.Session], end); !j.twice {
			j.past[e.Session] = append(j.past[e.Session], end)
			if past := j.past[e.Session]; len(past) > maxPast {
				j.past[e.Session] = slices.Delete(past, 0, 1)
			}
		}
		all := j.open[e.Session]
		i := slices.IndexFunc(all, func(a *account) bool { return a.node == e.Node && a.generation == e.N })
		if i < 0 {
			j.double = true
			return
		}
		j.twice = false // a connection that was wrongly recorded as lost is opened and closed a second time
		j.closed = all[i]
		if all = slices.Delete(all, i, i+1); len(all) == 0 {
			delete(j.open, e.Session)
			return
		}
		j.open[e.Session] = all
	}
}

func (j *journal) begin(e *event.Event) {
	// If a client resumes twice with the same token, both connections get the same session
	// generation number.
	j.past[e.Session] = slices.DeleteFunc(j.past[e.Session], func(past closedAccount) bool { return past == closedAccount{e.Node, e.N} })
	a := &account{session: e.Session, node: e.Node, incarnation: j.runState.Node(e.Node).Incarnation, generation: e.N, opened: e.At}
	for _, other := range j.open[e.Session] {
		if other.node == a.node && other.generation == a.generation && !e.OK {
			j.double = true
			return
		}
	}
	j.open[e.Session] = append(j.open[e.Session], a)
}

// hasProcessEnded reports whether the process that owned the given connection has stopped.
// If it has, the connection's last events may be missing, because a node publishes each
// event only after writing the journal record.
func (j *journal) hasProcessEnded(a *account) bool {
	n := j.runState.Node(a.node)
	return !n.Up || n.Incarnation != a.incarnation
}

// clientLoss reports whether the given connection's client is gone. If so, it also returns
// when and why that happened. The client is considered gone once it disconnects or switches
// sessions, or once the connection's node stops.
func (j *journal) clientLoss(a *account) (since time.Duration, why string, yes bool) {
	s := j.runState
	if j.hasProcessEnded(a) {
		return s.Node(a.node).Changed, "its node stopped", true
	}
	owner, known := j.owners[a.session]
	if !known {
		return 0, "", false
	}
	switch c := s.Client(owner); {
	case !c.Online && c.Ended, !c.Online && c.Session == a.session:
		return c.Changed, "its client disconnected", true
	case c.Session != a.session:
		return c.Changed, "its client switched to another session", true
	}
	return 0, "", false
}

// openAccounts returns the open connections, sorted by session.
func (j *journal) openAccounts() (accounts []*account) {
	for _, session := range sortedKeys(j.open) {
		accounts = append(accounts, j.open[session]...)
	}
	return accounts
}
