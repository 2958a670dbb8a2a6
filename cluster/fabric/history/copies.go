package history

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go/jetstream"

	"hawser/cluster/fabric/streams"
	"hawser/proto/names"
)

// A channel's data can also be in streams that do not serve it: those of the rules that applied to
// it earlier, and the shared streams of the time before its tenant was registered. Such a copy becomes
// readable again if the change is undone. See "Purges" in DESIGN.md.

// Copies describes the copies of a channel that PurgeCopies has found.
type Copies struct {
	Purged  int       // the number of state streams from which the channel was deleted
	InUse   []*Stream // history streams in which the caller must write purge markers
	Retired []string  // history streams that accept no markers
}

// IsEmpty reports whether there was no copy.
func (c Copies) IsEmpty() bool { return c.Purged+len(c.InUse)+len(c.Retired) == 0 }

// PurgeCopies deletes a channel's state from every stream but "current", which may be nil, and finds
// its publications in those streams. The names must be valid. After an error, the result is incomplete.
func (h *History) PurgeCopies(ctx context.Context, tenant, channel string, current *Stream) (found Copies, err error) {
	if h == nil {
		return found, nil
	}
	rest := tenant + "." + names.Subject(channel)
	registered := h.tenants.registry.Current().Get(tenant)
	var errs []error
	for _, shared := range h.All() {
		if !names.Match(shared.Class().Pattern, channel) {
			continue
		}
		candidates := []string{shared.Name}
		if registered != nil { // Of would create the stream
			candidates = append(candidates, shared.Class().TenantStreamName(h.cfg.Prefix, registered))
		}
		for _, name := range candidates {
			if current != nil && name == current.Name {
				continue
			}
			hasHistory, err := h.purgeCopy(ctx, name, rest, &found)
			errs = append(errs, err)
			switch {
			case hasHistory && name == shared.Name:
				found.InUse = append(found.InUse, shared)
			case hasHistory:
				found.InUse = append(found.InUse, h.Of(shared, tenant))
			}
		}
	}
	errs = append(errs, h.purgeRetired(ctx, tenant, rest, &found))
	return found, errors.Join(errs...)
}

// purgeRetired calls purgeCopy for the retired streams that a tenant may have used.
func (h *History) purgeRetired(ctx context.Context, tenant, rest string, found *Copies) error {
	retired, err := h.listRetired(ctx)
	errs := []error{err}
	for _, name := range retired {
		if owner := TenantOfStream(name); owner != "" && owner != tenant {
			continue
		}
		hasHistory, err := h.purgeCopy(ctx, name, rest, found)
		errs = append(errs, err)
		if hasHistory {
			found.Retired = append(found.Retired, name)
		}
	}
	return errors.Join(errs...)
}

// purgeCopy deletes the state records whose subjects end with "rest", which starts with the tenant. For
// a history stream, it only reports whether there are such publications.
func (h *History) purgeCopy(ctx context.Context, stream, rest string, found *Copies) (hasHistory bool, err error) {
	ctx, cancel := context.WithTimeout(ctx, streams.CheckTimeout)
	defer cancel()
	defer func() {
		if err != nil {
			err = fmt.Errorf("stream %s: %w", stream, streams.ExplainError(err))
		}
	}()
	hasHistory, err = h.hasPublications(ctx, stream, h.cfg.Prefix+".pub."+rest)
	if hasHistory || err != nil {
		return hasHistory, err
	}
	subject := stateRoot(h.cfg.Prefix) + "*." + rest
	if TenantOfStream(stream) != "" {
		subject = tenantRoot(h.cfg.Prefix) + "*.*." + rest
	}
	wasFound, err := h.purgeState(ctx, stream, subject)
	if wasFound {
		found.Purged++
	}
	return false, err
}

// hasPublications reports whether a subject has anything but the markers of a finished purge. A subject
// with a wildcard covers several channels, so any message counts.
func (h *History) hasPublications(ctx context.Context, stream, subject string) (bool, error) {
	for _, q := range []leaderQuery{{LastFor: subject}, {Seq: 1, NextFor: subject}} {
		m, err := h.getFromLeader(ctx, stream, q)
		if m.Seq == 0 || !m.isMarker() || strings.HasSuffix(subject, ">") {
			return m.Seq > 0, err
		}
	}
	return false, nil
}

type (
	leaderQuery   = streams.LeaderQuery
	storedMessage streams.LeaderMessage
)

func (m storedMessage) isMarker() bool {
	return len(m.Data) == 0 && bytes.Contains(m.Header, []byte("\r\n"+HeaderPurge+":"))
}

// getFromLeader returns one message. Its sequence number is 0 if the message or the stream does not exist.
func (h *History) getFromLeader(ctx context.Context, stream string, q leaderQuery) (storedMessage, error) {
	m, err := streams.GetFromLeader(ctx, h.Link.Connection, streams.APIPrefix(h.cfg.JetStreamDomain), stream, q)
	if streams.HasCode(err, jetstream.JSErrCodeStreamNotFound) {
		err = nil
	}
	return storedMessage(m), err
}
