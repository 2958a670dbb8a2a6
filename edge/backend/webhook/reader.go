package webhook

import (
	"iter"
	"slices"
	"time"

	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// candidate is an event that has passed the webhook receiver's filters but has not been
// encoded as JSON yet.
type candidate struct {
	origin
	at    position
	build func() *event

	// These fields let several receivers filter the events of one reader.
	kind    string
	channel string     // empty for a session event
	cause   cause.Code // 0 unless a connection has ended
	timeMs  int64
	change  Change // empty for a session event
}

// eventReader converts journal batches to events. It must be fed all batches from the
// beginning of the journal, because the meaning of a record depends on earlier records. It
// is not safe for concurrent use.
type eventReader struct {
	receiver Receiver
	ledger   *ledger // nil if the receiver gets no session events
	channels *channels
	members  *members
}

func newEventReader(r Receiver) *eventReader {
	reader := &eventReader{r, newLedger(), newChannels(r.Channels), newMembers(r.MemberChannels())}
	reader.channels.delayMs = r.VacateDelay.Milliseconds()
	if len(r.Events) > 0 && !slices.ContainsFunc(r.Events, func(kind string) bool { return !NeedsChannels(kind) }) {
		reader.ledger = nil
	}
	return reader
}

// read returns the events of a batch in order. If the caller stops iterating early, it must
// not use the reader again.
func (r *eventReader) read(batch uint64, b *clusterv1.JournalBatch) iter.Seq[candidate] {
	return func(yield func(candidate) bool) {
		for i, record := range b.GetRecords() {
			if r.ledger == nil || !r.receiver.isTenantAccepted(record.GetTenant()) {
				continue // the ledger does not need the sessions of other tenants
			}
			kind, at := r.ledger.add(b, record), position{batch, i}
			if !r.receiver.isEventAccepted(kind, record.GetTenant()) {
				continue
			}
			next := candidate{
				origin: originOfSession(record),
				at:     at,
				build:  func() *event { return newEvent(kind, b, record, at) },
				kind:   kind,
				cause:  cause.Code(record.GetCause()),
				timeMs: record.GetTimeMs(),
			}
			if !yield(next) {
				return
			}
		}
		written := time.UnixMilli(b.GetTimeMs())
		memberChanges := r.members.add(b)
		var memberHolds []*clusterv1.JournalHold
		if r.receiver.Enclose {
			memberHolds = r.members.holds
		}
		for _, c := range r.channels.add(b, memberHolds...) {
			at := position{batch, c.index}
			next := candidate{
				origin:  originOfChannel(c),
				at:      at,
				build:   func() *event { return newChannelEvent(c, nil, b, at) },
				kind:    c.kind,
				channel: c.channel,
				timeMs:  b.GetTimeMs(),
			}
			if r.receiver.isEventAccepted(c.kind, c.tenant) &&
				next.applyFormat(r.receiver, c.describe(written)) && !yield(next) {
				return
			}
		}
		for _, c := range memberChanges {
			at := position{batch, c.index}
			next := candidate{
				origin:  originOfMember(c.entry),
				at:      at,
				build:   func() *event { return newMemberEvent(c, b, at) },
				kind:    c.kind,
				channel: c.entry.GetChannel(),
				timeMs:  b.GetTimeMs(),
			}
			if r.receiver.isEventAccepted(c.kind, c.entry.GetTenant()) &&
				next.applyFormat(r.receiver, c.describe(written)) && !yield(next) {
				return
			}
		}
		r.readStateChanges(batch, b, yield)
	}
}

// firstStateIndex is the index of the first state event in a batch. It follows those of all member events.
const firstStateIndex = 7 << 60

func (r *eventReader) readStateChanges(batch uint64, b *clusterv1.JournalBatch, yield func(candidate) bool) {
	for i, s := range b.GetStateChanges() {
		c := change{channelKey{s.GetTenant(), s.GetChannel()}, StateChanged, firstStateIndex + i}
		at := position{batch, c.index}
		build := func() *event { return newChannelEvent(c, &statePosition{s.GetIncarnation(), s.GetSeq()}, b, at) }
		if !r.receiver.WatchesState(c.tenant, c.channel) {
			continue
		}
		next := candidate{
			origin:  originOfChannel(c),
			at:      at,
			build:   build,
			kind:    c.kind,
			channel: c.channel,
			timeMs:  b.GetTimeMs(),
		}
		if !yield(next) {
			return
		}
	}
}

func originOfSession(r *clusterv1.JournalRecord) origin {
	return origin{tenant: r.GetTenant(), user: r.GetUser(), lane: r.GetTenant() + "/" + r.GetSession()}
}

func originOfChannel(c change) origin {
	return origin{tenant: c.tenant, user: channelsUser, lane: c.tenant + " " + c.channel}
}

// originOfMember puts all events of one user in one channel into the same lane, so that
// their "first" and "last" fields arrive in order.
func originOfMember(m *clusterv1.JournalMember) origin {
	lane := m.GetTenant() + "\x00" + m.GetChannel() + "\x00" + m.GetUser()
	if m.GetUser() == "" {
		lane += "\x00" + m.GetSession()
	}
	return origin{tenant: m.GetTenant(), user: m.GetUser(), lane: lane}
}
