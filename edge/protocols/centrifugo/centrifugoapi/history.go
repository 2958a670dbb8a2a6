package centrifugoapi

import (
	"encoding/json"
	"unicode/utf8"

	"hawser/edge/backend/api"
	"hawser/edge/protocols/centrifugo/centrifugohistory"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/channelrule"
)

type historyCommand struct {
	Channel string    `json:"channel"`
	Limit   int32     `json:"limit"` // negative for all publications
	Since   *position `json:"since"`
	Reverse bool      `json:"reverse"`
}

type historyResult struct {
	Publications []publication `json:"publications"`
	Epoch        string        `json:"epoch"`
	Offset       uint64        `json:"offset"` // the end of the channel, not of the page
}

type publication struct {
	Data    json.RawMessage   `json:"data,omitempty"`
	B64Data []byte            `json:"b64data,omitempty"` // replaces Data if the payload is not JSON
	Info    *clientInfo       `json:"info,omitempty"`
	Offset  uint64            `json:"offset"`
	Tags    map[string]string `json:"tags,omitempty"`
}

// findHistoryRule is like findRule, but requires a channel with history.
func (x *execution) findHistoryRule(scope api.Scope, channel string) (*channelrule.Rule, error) {
	rule, err := x.findRule(scope, channel)
	if err == nil && !rule.IsHistory() {
		err = notAvailable.errorf(`the channel has no history; set "class: history" in the channel's rule`)
	}
	return rule, err
}

func (x *execution) readPage(q *clientv1.GetHistory) (*clientv1.History, error) {
	response, err := x.call.Do(&appv1.HistoryRequest{
		Channel: q.GetChannel(),
		Since:   q.GetSince(),
		Before:  q.GetBefore(),
		Newest:  q.GetNewest(),
		Limit:   q.GetLimit(),
	})
	page, _ := response.(*appv1.HistoryResponse)
	return &clientv1.History{
		Publications: page.GetPublications(),
		Position:     page.GetPosition(),
		Earlier:      page.GetEarlier(),
		More:         page.GetMore(),
		Gap:          page.GetGap(),
	}, err
}

func (c *historyCommand) start(x *execution) outcome { return completed(c.read(x)) }

func (c *historyCommand) read(x *execution) (any, error) {
	rule, err := x.findHistoryRule(api.ScopeRead, c.Channel)
	if err != nil {
		return nil, err
	}
	r := centrifugohistory.Reader{Request: centrifugohistory.Request{Channel: c.Channel, Limit: c.Limit, Reverse: c.Reverse}}
	if c.Since != nil {
		r.Request.Since = &clientv1.Position{Incarnation: c.Since.Epoch, Seq: c.Since.Offset}
	}
	q, err := r.Start()
	if err != nil {
		return nil, badRequest.errorf("%v", err)
	}
	publications := []publication{}
	for q != nil {
		page, err := x.readPage(q)
		if err != nil {
			return nil, err
		}
		var selected []*clientv1.Publication
		if selected, q, err = r.Add(page); err != nil {
			return nil, unrecoverablePosition.plain()
		}
		for _, p := range selected {
			if err := x.countRead(measurePublication(p)); err != nil {
				return nil, err
			}
			publications = append(publications, newPublication(p, rule))
		}
	}
	return &historyResult{Publications: publications, Epoch: r.End.GetIncarnation(), Offset: r.End.GetSeq()}, nil
}

func measurePublication(p *clientv1.Publication) (bytes int) {
	for name, value := range p.GetTags() {
		bytes += len(name) + len(value)
	}
	return bytes + len(p.GetData()) + len(p.GetSender().GetClaims()) + len(p.GetSender().GetData())
}

func newPublication(p *clientv1.Publication, rule *channelrule.Rule) publication {
	out := publication{Offset: p.GetSeq(), Tags: p.GetTags(), Info: senderInfo(p)}
	switch data := p.GetData(); {
	case rule.Data == channelrule.TextData:
		out.Data = codec.EncodeText(data)
	case rule.Data == channelrule.BytesData || !isJSON(data):
		out.B64Data = data
	default:
		out.Data = data
	}
	return out
}

// isJSON reports whether data can be embedded in a response.
func isJSON(data []byte) bool { return utf8.Valid(data) && json.Valid(data) }

type historyRemoveCommand struct {
	Channel string `json:"channel"`
}

func (c *historyRemoveCommand) start(x *execution) outcome {
	_, err := x.findHistoryRule(api.ScopePurge, c.Channel)
	if err == nil {
		_, err = x.call.Do(&appv1.PurgeRequest{Channel: c.Channel})
	}
	return completed(empty{}, err)
}
