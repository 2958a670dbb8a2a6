package history

import (
	"cmp"
	"context"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"hawser/cluster/fabric/status"
	"hawser/cluster/fabric/streams"
)

// ReadFromLeader responds to a query with messages that include every write that was confirmed before the call. The
// query has either NextFor, or literal subjects in MultiLast. A read that fails is an error and never an empty result.
//
// If the leader is not an embedded server of this release, the result has at most one message for NextFor. The
// subjects in MultiLast are then not read atomically, and only the first is known to have no unreadable message.
func (h *History) ReadFromLeader(ctx context.Context, s *Stream, q streams.Query) (found []streams.Message, err error) {
	err = s.AskLeader(ctx, func(ctx context.Context) (err error) {
		ctx, cancel := context.WithTimeout(ctx, streams.ReadTimeout)
		defer cancel()
		if !s.keeper.Inquiry.HasLeaderReads() {
			found, err = h.readThroughAPI(ctx, s.Name, q)
			return streams.ExplainError(err)
		}
		page := streams.Read(ctx, h.Link.Connection, streams.LeaderReadSubject(h.cfg.Prefix, s.Name), q)
		if page.Err == status.ErrNoStream { // the only replica may have been rolled back to an earlier release
			s.keeper.Inquiry.Reset()
		}
		found = page.Messages
		return status.OrNil(page.Err)
	})
	return found, err
}

func (h *History) readThroughAPI(ctx context.Context, stream string, q streams.Query) ([]streams.Message, error) {
	var queries []streams.LeaderQuery
	for i, subject := range q.MultiLast {
		queries = append(queries, streams.LeaderQuery{LastFor: subject, IsUsuallyEmpty: i > 0})
	}
	if q.NextFor != "" {
		queries = append(queries, streams.LeaderQuery{Seq: q.Seq, NextFor: q.NextFor})
	}
	found, api := make([]streams.Message, len(queries)), streams.APIPrefix(h.cfg.JetStreamDomain)
	var requests errgroup.Group
	for i, query := range queries {
		requests.Go(func() error {
			m, err := streams.GetFromLeader(ctx, h.Link.Connection, api, stream, query)
			found[i] = streams.Message{Subject: m.Subject, Seq: m.Seq, Time: m.Time.Format(time.RFC3339Nano), Data: m.Data}
			return err
		})
	}
	if err := requests.Wait(); err != nil {
		return nil, err
	}
	slices.SortFunc(found, func(a, b streams.Message) int { return cmp.Compare(a.Seq, b.Seq) })
	return slices.DeleteFunc(found, func(m streams.Message) bool { return m.Seq == 0 }), nil
}
