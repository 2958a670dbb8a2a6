package centrifugoapi

import (
	"encoding/json"
	"math"
	"slices"
	"unicode/utf8"

	"hawser/edge/backend/api"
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

func (x *execution) readPage(q *appv1.HistoryRequest) (*appv1.HistoryResponse, error) {
	response, err := x.call.Do(q)
	page, _ := response.(*appv1.HistoryResponse)
	return page, err
}

func (c *historyCommand) start(x *execution) outcome { return completed(c.read(x)) }

// read looks up the end of the channel first and returns no later publications, so that a caller
// can continue from the result's offset without missing or repeating a publication.
func (c *historyCommand) read(x *execution) (any, error) {
	rule, err := x.findHistoryRule(api.ScopeRead, c.Channel)
	if err != nil {
		return nil, err
	}
	if c.Reverse && c.Since != nil && c.Since.Offset == 0 {
		return nil, badRequest.errorf("no publication precedes offset 0")
	}
	last, err := x.readPage(&appv1.HistoryRequest{Channel: c.Channel, Newest: true, Limit: 1})
	if err != nil {
		return nil, err
	}
	result := &historyResult{
		Publications: []publication{},
		Epoch:        last.GetPosition().GetIncarnation(),
		Offset:       last.GetPosition().GetSeq(),
	}
	if c.Since != nil && c.Since.Epoch != "" && c.Since.Epoch != result.Epoch {
		return nil, unrecoverablePosition.plain()
	}
	wanted := int(c.Limit)
	if wanted < 0 {
		wanted = math.MaxInt32
	}
	for q := c.firstPage(result); q != nil && len(result.Publications) < wanted; {
		q.Limit = uint32(min(wanted-len(result.Publications), pageSize))
		page, err := x.readPage(q)
		if err != nil {
			return nil, err
		}
		if page.GetGap() || page.GetPosition().GetIncarnation() != result.Epoch {
			return nil, unrecoverablePosition.plain()
		}
		if err := c.appendPage(x, result, page, rule); err != nil {
			return nil, err
		}
		q = c.nextPage(page, result.Offset)
	}
	return result, nil
}

// firstPage returns the request for the first page, or nil if the result has no publications.
func (c *historyCommand) firstPage(end *historyResult) *appv1.HistoryRequest {
	q := &appv1.HistoryRequest{Channel: c.Channel}
	switch {
	case c.Reverse:
		q.Before = &clientv1.Position{Incarnation: end.Epoch, Seq: end.Offset + 1}
		if c.Since != nil {
			q.Before.Seq = min(q.Before.Seq, c.Since.Offset)
		}
	case c.Since == nil || c.Since.Offset == 0:
	case c.Since.Offset >= end.Offset:
		return nil
	default:
		q.Since = &clientv1.Position{Incarnation: end.Epoch, Seq: c.Since.Offset}
	}
	return q
}

// nextPage returns the request for the page that follows, or nil if there is none.
func (c *historyCommand) nextPage(page *appv1.HistoryResponse, end uint64) *appv1.HistoryRequest {
	switch {
	case c.Reverse && page.GetEarlier() != nil:
		return &appv1.HistoryRequest{Channel: c.Channel, Before: page.GetEarlier()}
	case !c.Reverse && page.GetMore() && page.GetPosition().GetSeq() < end:
		return &appv1.HistoryRequest{Channel: c.Channel, Since: page.GetPosition()}
	}
	return nil
}

func (c *historyCommand) appendPage(
	x *execution,
	result *historyResult,
	page *appv1.HistoryResponse,
	rule *channelrule.Rule,
) error {
	inOrder := slices.All(page.GetPublications())
	if c.Reverse {
		inOrder = slices.Backward(page.GetPublications())
	}
	for _, p := range inOrder {
		if p.GetSeq() > result.Offset {
			continue
		}
		size := len(p.GetData()) + len(p.GetSender().GetClaims()) + len(p.GetSender().GetData())
		for name, value := range p.GetTags() {
			size += len(name) + len(value)
		}
		if err := x.countRead(size); err != nil {
			return err
		}
		result.Publications = append(result.Publications, newPublication(p, rule))
	}
	return nil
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
