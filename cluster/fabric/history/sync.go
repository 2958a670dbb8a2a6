package history

import (
	"context"
	"errors"
	"fmt"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/streams"
)

// SyncReplica blocks until an embedded server has synced its replica of s to the disk. It returns an error that wraps
// nats.ErrNoResponders if the server is external, runs release 0.7.0 or has stopped.
func (h *History) SyncReplica(ctx context.Context, s *Stream, server string) error {
	response, err := h.Link.Connection.RequestWithContext(ctx, streams.SyncSubject(s.prefix, server), []byte(s.Name))
	if err == nil && len(response.Data) > 0 {
		err = errors.New(string(response.Data))
	}
	if err != nil {
		return fmt.Errorf("syncing stream %s on %s: %w", s.Name, server, err)
	}
	return nil
}

// HasSoleReplica reports whether an embedded server has the only replica of s.
func (h *History) HasSoleReplica(s *Stream) bool { return h.Reader.isEmbedded && !s.IsReplicated() }

// SyncSoleReplica is like SyncReplica for a stream that has only one replica. It does nothing for other streams.
func (h *History) SyncSoleReplica(ctx context.Context, s *Stream) error {
	if !h.HasSoleReplica(s) {
		return nil
	}
	before, _ := s.Current()
	err := h.SyncReplica(ctx, s, s.Leader())
	if !errors.Is(err, nats.ErrNoResponders) {
		return err
	}
	// A server of release 0.7.0 cannot sync on request. One that has just lost power fails this check.
	if after, checkErr := s.WaitForEpoch(ctx, true); checkErr != nil || after != before {
		return errors.Join(err, checkErr)
	}
	return nil
}
