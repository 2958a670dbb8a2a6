package centrifugo

import (
	"fmt"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/edge/protocols/centrifugo/centrifugohistory"
	clientv1 "hawser/proto/client/v1"
)

const (
	// maxHistoryBytes limits a history reply that has more than one publication. It is the default of
	// edge.recovery_bytes, which a large reply may use, and of Centrifugo's limit on a client's queue.
	maxHistoryBytes = 1 << 20
	// publicationOverheadBytes estimates the memory of a publication, apart from its fields' contents.
	publicationOverheadBytes = 256
)

var historyTooLarge = fmt.Sprintf(
	"the history is larger than %d MiB; request a lower limit, and continue with since", maxHistoryBytes>>20)

var errHistoryDoesNotFit = &protocol.Error{
	Code:      errorInternal,
	Message:   "the history is too large for the connection's send buffer; try again later or request a lower limit",
	Temporary: true,
}

// historyCall is the part of a call that only history commands have.
type historyCall struct {
	request      *protocol.HistoryRequest
	reader       centrifugohistory.Reader
	publications []*protocol.Publication
	bytes        int // the encoded size of the publications
}

func newHistoryCall(r *protocol.HistoryRequest) *historyCall {
	selection := centrifugohistory.Request{Channel: r.Channel, Limit: r.Limit, Reverse: r.Reverse}
	if r.Since != nil {
		selection.Since = &clientv1.Position{Incarnation: r.Since.Epoch, Seq: r.Since.Offset}
	}
	// A nil list would be encoded as null, which centrifuge-python cannot read.
	return &historyCall{request: r, reader: centrifugohistory.Reader{Request: selection}, publications: []*protocol.Publication{}}
}

// memory estimates what the call holds while it waits for a page.
func (h *historyCall) memory() int { return h.bytes + len(h.publications)*publicationOverheadBytes }

func (t *translator) readHistory(id uint32, r *protocol.HistoryRequest, out *ports.Translation) {
	h := newHistoryCall(r)
	query, err := h.reader.Start()
	if err != nil {
		t.fail(id, errorBadRequest, err.Error(), out)
		return
	}
	t.run(&call{clientID: id, kind: kindNewest, history: h}, historyCommand(query), out)
}

func historyCommand(q *clientv1.GetHistory) *clientv1.ClientMessage {
	return &clientv1.ClientMessage{Body: &clientv1.ClientMessage_History{History: q}}
}

// handleHistory adds a page to a history call, and then requests the next page or answers the client.
func (t *translator) handleHistory(c *call, r ports.Reply, out *ports.Translation) {
	h := c.history
	t.charge(-h.memory())
	if e := r.Message.GetError(); e != nil {
		t.send(&protocol.Reply{Id: c.clientID, Error: c.errorFor(e)}, out)
		return
	}
	selected, next, err := h.reader.Add(r.Message.GetHistory())
	if err != nil {
		t.fail(c.clientID, errorUnrecoverablePosition, err.Error(), out)
		return
	}
	for _, p := range selected {
		h.publications = append(h.publications, t.dialect.publicationOf(p, r.Binary))
	}
	h.bytes += t.dialect.measure(h.publications[len(h.publications)-len(selected):])
	switch {
	case h.bytes > maxHistoryBytes && len(h.publications) > 1:
		t.fail(c.clientID, errorLimitExceeded, historyTooLarge, out)
	case next == nil && r.Fits != nil && !r.Fits(h.bytes):
		t.send(&protocol.Reply{Id: c.clientID, Error: errHistoryDoesNotFit}, out)
	case next == nil:
		end := h.reader.End
		result := &protocol.HistoryResult{Publications: h.publications, Epoch: end.Incarnation, Offset: end.Seq}
		t.send(&protocol.Reply{Id: c.clientID, History: result}, out)
	case len(h.publications) > 0 && t.dialect.backlogs.isFull():
		t.overflow(c.clientID, "too many commands are waiting on this node", out)
	default:
		c.kind = kindPage
		t.charge(h.memory())
		t.run(c, historyCommand(next), out)
	}
}

// measure returns the size that publications add to a reply.
func (d *Dialect) measure(publications []*protocol.Publication) int {
	if len(publications) == 0 {
		return 0
	}
	return len(d.appendReply(nil, &protocol.Reply{History: &protocol.HistoryResult{Publications: publications}}))
}
