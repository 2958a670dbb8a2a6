package centrifugo

import (
	"cmp"
	"slices"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	clientv1 "hawser/proto/client/v1"
)

// maxPage is the number of publications that a history command without a limit requests.
const maxPage = 1000

// readHistory starts a history command. The result must name the channel's newest offset, which a
// page of older publications does not reveal. The end of the history is therefore read first.
func (t *translator) readHistory(id uint32, r *protocol.HistoryRequest, out *ports.Translation) {
	if r.Reverse && r.Since != nil && r.Since.Offset == 0 {
		t.fail(id, errorBadRequest, "no publication precedes offset 0", out)
		return
	}
	query := &clientv1.GetHistory{Channel: r.Channel, Newest: true, Limit: 1}
	if asksForNewest(r) {
		query.Limit = limitOf(r)
	}
	t.run(&call{clientID: id, kind: kindNewest, history: r}, historyCommand(query), out)
}

func asksForNewest(r *protocol.HistoryRequest) bool {
	return r.Reverse && r.Since == nil && r.Limit != 0
}

func limitOf(r *protocol.HistoryRequest) uint32 {
	if r.Limit < 0 {
		return maxPage
	}
	return uint32(r.Limit)
}

func historyCommand(q *clientv1.GetHistory) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{Body: &clientv1.ClientMessage_History{History: q}}
}

func (t *translator) handleHistory(c *call, h *clientv1.History, binary bool, out *ports.Translation) {
	r, epoch := c.history, h.GetPosition().GetIncarnation()
	// A nil list would be encoded as null, which centrifuge-python cannot read.
	result := &protocol.HistoryResult{Publications: []*protocol.Publication{}, Epoch: epoch, Offset: max(c.newest, h.GetPosition().GetSeq())}
	switch {
	case h.GetGap() || cmp.Or(r.Since.GetEpoch(), epoch) != epoch:
		t.fail(c.clientID, errorUnrecoverablePosition, "publications after this position are no longer available", out)
		return
	case r.Limit == 0:
	case c.kind == kindNewest && !asksForNewest(r):
		c.kind, c.newest = kindPage, result.Offset
		t.run(c, historyCommand(pageQueryOf(r, epoch)), out)
		return
	default:
		for _, p := range h.GetPublications() {
			result.Publications = append(result.Publications, t.dialect.publicationOf(p, binary))
		}
		if r.Reverse {
			slices.Reverse(result.Publications)
		}
	}
	t.send(&protocol.Reply{Id: c.clientID, History: result}, out)
}

func pageQueryOf(r *protocol.HistoryRequest, epoch string) *clientv1.GetHistory {
	query := &clientv1.GetHistory{Channel: r.Channel, Limit: limitOf(r)}
	switch position := (&clientv1.Position{Incarnation: epoch, Seq: r.Since.GetOffset()}); {
	case position.Seq == 0: // the page starts with the oldest retained publication
	case r.Reverse:
		query.Before = position
	default:
		query.Since = position
	}
	return query
}
