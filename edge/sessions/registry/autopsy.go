package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/status"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// errNoJournal is returned if the session journal is disabled.
var errNoJournal = api.Errorf(api.ReasonUnsupported, "the session journal is disabled on this node; to enable it, set journal.mode to \"prefer\" or \"require\" and turn on nats.jetstream")

// journalError converts an error from reading the journal to an admin API error.
func journalError(err error) error {
	var busy *status.Error
	if errors.As(err, &busy) {
		return api.Errorf(api.ReasonUnavailable, "%s", busy.Message)
	}
	return err
}

// Autopsy implements admin.Sessions.
func (r *Registry) Autopsy(ctx context.Context, tenant, session string) (*api.Autopsy, error) {
	j := r.Journal()
	if j == nil {
		return nil, errNoJournal
	}
	found, more, err := j.SessionHistory(ctx, tenant, session)
	if err != nil {
		return nil, journalError(err)
	}
	if len(found) == 0 {
		return nil, api.Errorf(api.ReasonNotFound, "the journal has no record of session %s in tenant %s; either the session never connected, or its records are older than journal.age", session, tenant)
	}
	a := autopsyOf(found)
	a.More = more
	return &a, nil
}

// autopsyOf describes the records of one session, of which there must be at least one.
func autopsyOf(found []journal.SessionRecord) api.Autopsy {
	first := found[0].Record
	a := api.Autopsy{Tenant: first.GetTenant(), Session: first.GetSession(), Verdict: summarizeSession(found)}
	for _, h := range found {
		a.Entries = append(a.Entries, entryOf(h))
	}
	return a
}

// UserAutopsy implements admin.Sessions.
func (r *Registry) UserAutopsy(ctx context.Context, tenant, user string, since time.Duration) (*api.UserAutopsy, error) {
	j := r.Journal()
	if j == nil {
		return nil, errNoJournal
	}
	var from time.Time
	if since > 0 {
		from = time.Now().Add(-since)
	}
	h, err := j.UserHistory(ctx, tenant, user, from)
	if err != nil {
		return nil, journalError(err)
	}
	a := userAutopsyOf(h.Records)
	a.Tenant, a.User, a.More, a.Since = tenant, user, h.More, cmp.Or(from, h.Since, time.Now()).UTC()
	return a, nil
}

// userAutopsyOf describes the records of one user, which must be in chronological order.
func userAutopsyOf(found []journal.SessionRecord) *api.UserAutopsy {
	a := &api.UserAutopsy{Sessions: []api.Autopsy{}, Verdict: summarizeUser(found)}
	bySession := map[string][]journal.SessionRecord{}
	for _, h := range found {
		bySession[h.Record.GetSession()] = append(bySession[h.Record.GetSession()], h)
	}
	for _, h := range slices.Backward(found) {
		if records := bySession[h.Record.GetSession()]; records != nil {
			a.Sessions = append(a.Sessions, autopsyOf(records))
			delete(bySession, h.Record.GetSession())
		}
	}
	return a
}

// summarizeUser describes the last close among the records of one user.
func summarizeUser(found []journal.SessionRecord) string {
	for _, h := range slices.Backward(found) {
		if journal.IsClose(h) {
			e := entryOf(h)
			return fmt.Sprintf("The last connection that ended (%s, at %s) was %s%s",
				e.Cause, e.Time.Format(time.RFC3339), e.Text, describeResume(found, h.Record))
		}
	}
	if len(found) > 0 {
		return "No connection of this user ended in the searched period."
	}
	return "The journal has no record of this user in the searched period."
}

// describeResume returns a further sentence if the session resumed after the given close record, and otherwise "".
func describeResume(found []journal.SessionRecord, closed *clusterv1.JournalRecord) string {
	for _, h := range found {
		r := h.Record
		if r.GetResumed() && r.GetSession() == closed.GetSession() && r.GetGeneration() > closed.GetGeneration() {
			return fmt.Sprintf(" The session resumed on %s at %s.", h.Node, entryOf(h).Time.Format(time.RFC3339))
		}
	}
	return ""
}

func entryOf(h journal.SessionRecord) api.AutopsyEntry {
	r := h.Record
	e := api.AutopsyEntry{Time: time.UnixMilli(r.GetTimeMs()).UTC(), Node: h.Node, Incarnation: h.Incarnation, Conn: r.GetConn(),
		Generation: r.GetGeneration(), From: r.GetFrom(), Remote: r.GetRemote(), Protocol: r.GetProtocol(), Client: strings.TrimSpace(r.GetClientName() + " " + r.GetClientVersion())}
	if h.Writer != h.Node {
		e.By = h.Writer
	}
	if journal.IsSignIn(r) {
		e.Event, e.Text = "signed_in", fmt.Sprintf("signed in on %s as user %q", e.Node, r.GetUser())
		return e
	}
	if r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE {
		row := cause.Of(cause.Code(r.GetCause()))
		e.Event, e.Cause, e.Code = "closed", row.Name, uint32(row.Code)
		end := cause.EndNumber(r.GetEnd())
		if end != cause.EndUnknown {
			e.EndedBy = end.String()
		}
		if h.Break != cause.BreakNone {
			e.TCP = h.Break.String()
		}
		if code := r.GetClientCode(); code != 0 && row.Code == cause.ClientClosed {
			row.Sentence = fmt.Sprintf("The client closed the connection with code %d.", code)
		}
		e.Text = closedText(e, row, end, h.Break)
		if h.Corrected {
			e.Text += " The connection was initially recorded as lost, but the node corrected the record after rejoining the cluster."
		}
		return e
	}
	e.Event = "opened"
	switch {
	case r.GetResumed() && e.From != "" && e.From != h.Node:
		e.Event = "moved"
	case r.GetResumed():
		e.Event = "resumed"
	}
	e.Text = openedText(e)
	return e
}

// openedText describes how a connection was opened.
func openedText(e api.AutopsyEntry) string {
	text := fmt.Sprintf("%s on %s", e.Event, e.Node)
	if e.Event == "moved" {
		text = fmt.Sprintf("moved from %s to %s, connecting", e.From, e.Node)
	}
	text = fmt.Sprintf("%s from %s with %s", text, cmp.Or(e.Remote, "an unknown address"), cmp.Or(e.Client, "an unnamed client"))
	if e.Protocol != "" {
		text += fmt.Sprintf(" (%s protocol)", e.Protocol)
	}
	return text
}

// closedText describes how a connection was closed.
func closedText(e api.AutopsyEntry, row cause.Cause, end cause.End, tcp cause.Break) string {
	text := fmt.Sprintf("closed on %s: %s", e.Node, row.Sentence)
	switch {
	case row.Code == cause.PeerLost && end != cause.EndUnknown: // use the specific cause, because the description of PeerLost only lists possibilities
		text = fmt.Sprintf("closed on %s: %s", e.Node, end.Of().Sentence)
	case end.Of().Abnormal && end != cause.EndNodeLost:
		text += " " + end.Of().Sentence
	}
	if broke := tcp.Of(); tcp != cause.BreakNone && (broke.Same == cause.EndUnknown || broke.Same != end) {
		text += " " + broke.Sentence
	}
	if e.By != "" {
		text += fmt.Sprintf(" Recorded by %s.", e.By)
	}
	return text
}

// summarizeSession summarizes the history and the current state of a session.
func summarizeSession(found []journal.SessionRecord) string {
	open := map[journal.Segment]map[uint64]bool{}
	connections, lost := 0, 0
	for _, h := range found {
		if open[h.Segment] == nil {
			open[h.Segment] = map[uint64]bool{}
		}
		if journal.IsSignIn(h.Record) {
			continue
		}
		if h.Record.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
			connections++
			open[h.Segment][h.Record.GetConn()] = true
			continue
		}
		if !open[h.Segment][h.Record.GetConn()] { // the open record is older than the records that were read
			connections++
		}
		delete(open[h.Segment], h.Record.GetConn())
		if cause.Code(h.Record.GetCause()) == cause.NodeLost {
			lost++
		}
	}
	state := describeLastClose(found)
	for segment, conns := range open {
		if len(conns) > 0 {
			state = "the session is connected to " + segment.Node
		}
	}
	return fmt.Sprintf("%s, %d lost in a node failure; %s.", formatCount(connections, "connection"), lost, state)
}

// describeLastClose describes how the session's last connection ended.
func describeLastClose(found []journal.SessionRecord) string {
	for i := len(found) - 1; i >= 0; i-- {
		if r := found[i].Record; r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE {
			at, code := time.UnixMilli(r.GetTimeMs()).UTC().Format(time.RFC3339), cause.Code(r.GetCause())
			if code == cause.NodeLost {
				return fmt.Sprintf("it is not known how the session ended, because the cluster lost contact with %s at or before %s (%s)", found[i].Node, at, code)
			}
			return fmt.Sprintf("the session ended at %s: %s", at, code)
		}
	}
	return "it is not known how the session ended"
}

func formatCount(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
