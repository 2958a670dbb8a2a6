package registry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/fabric/journal"
	"hawser/cluster/fabric/status"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// errNoJournal is the answer where no accounts are kept.
var errNoJournal = api.Errorf(api.ReasonUnsupported, "no account of connections is kept here: set journal.mode to prefer or require, and nats.jetstream on")

// journalError returns the answer for a journal that could not be read.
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
	found, more, err := j.Autopsy(ctx, tenant, session)
	if err != nil {
		return nil, journalError(err)
	}
	if len(found) == 0 {
		return nil, api.Errorf(api.ReasonNotFound, "the journal has nothing of session %s of %s: it never connected, or that is older than journal.age", session, tenant)
	}
	a := &api.Autopsy{Tenant: tenant, Session: session, Entries: []api.AutopsyEntry{}, More: more}
	for _, h := range found {
		a.Entries = append(a.Entries, entryOf(h))
	}
	a.Verdict = verdict(found)
	return a, nil
}

func entryOf(h journal.Happening) api.AutopsyEntry {
	r := h.Record
	e := api.AutopsyEntry{Time: time.UnixMilli(r.GetTimeMs()).UTC(), Node: h.Node, Incarnation: h.Incarnation, Conn: r.GetConn(),
		Generation: r.GetGeneration(), From: r.GetFrom(), Remote: r.GetRemote(), Client: strings.TrimSpace(r.GetClientName() + " " + r.GetClientVersion())}
	if h.Writer != h.Node {
		e.By = h.Writer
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
		e.Text = closedText(e, row, end, h.Break)
		if h.Corrected {
			e.Text += " The cluster first recorded it as lost; the node corrected the record after it rejoined."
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

// openedText describes the begin of a connection.
func openedText(e api.AutopsyEntry) string {
	text := fmt.Sprintf("%s on %s", e.Event, e.Node)
	if e.Event == "moved" {
		text = fmt.Sprintf("resumed on %s, after %s", e.Node, e.From)
	}
	return fmt.Sprintf("%s from %s with %s", text, cmp.Or(e.Remote, "an unknown address"), cmp.Or(e.Client, "a client that gave no name"))
}

// closedText describes its end.
func closedText(e api.AutopsyEntry, row cause.Cause, end cause.End, tcp cause.Break) string {
	text := fmt.Sprintf("closed on %s: %s", e.Node, row.Sentence)
	switch {
	case row.Code == cause.PeerLost && end != cause.EndUnknown: // the general sentence lists what it may be
		text = fmt.Sprintf("closed on %s: %s", e.Node, end.Of().Sentence)
	case end.Of().Abnormal && end != cause.EndNodeLost:
		text += " " + end.Of().Sentence
	}
	if broke := tcp.Of(); tcp != cause.BreakNone && (broke.Same == cause.EndUnknown || broke.Same != end) {
		text += " " + broke.Sentence
	}
	if e.By != "" {
		text += fmt.Sprintf(" %s wrote this.", e.By)
	}
	return text
}

// verdict sums up what became of a session.
func verdict(found []journal.Happening) string {
	open := map[journal.Chapter]map[uint64]bool{}
	connections, lost := 0, 0
	for _, h := range found {
		if open[h.Chapter] == nil {
			open[h.Chapter] = map[uint64]bool{}
		}
		if h.Record.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_OPEN {
			connections++
			open[h.Chapter][h.Record.GetConn()] = true
			continue
		}
		delete(open[h.Chapter], h.Record.GetConn())
		if cause.Code(h.Record.GetCause()) == cause.NodeLost {
			lost++
		}
	}
	state := ended(found)
	for chapter, conns := range open {
		if len(conns) > 0 {
			state = "it is up on " + chapter.Node
		}
	}
	return fmt.Sprintf("%s, %d lost with a node; %s.", plural(connections, "connection"), lost, state)
}

// ended describes the end of the last connection.
func ended(found []journal.Happening) string {
	for i := len(found) - 1; i >= 0; i-- {
		if r := found[i].Record; r.GetKind() == clusterv1.JournalKind_JOURNAL_KIND_CLOSE {
			at, code := time.UnixMilli(r.GetTimeMs()).UTC().Format(time.RFC3339), cause.Code(r.GetCause())
			if code == cause.NodeLost {
				return fmt.Sprintf("its end is unknown: the cluster had lost contact with %s by %s (%s)", found[i].Node, at, code)
			}
			return fmt.Sprintf("it ended at %s: %s", at, code)
		}
	}
	return "its end is not known"
}

func plural(n int, what string) string {
	if n == 1 {
		return "1 " + what
	}
	return fmt.Sprintf("%d %ss", n, what)
}
