package centrifugoapi

import (
	"cmp"
	"encoding/json"

	"google.golang.org/protobuf/proto"

	"hawser/edge/backend/api"
	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// clientInfo describes a member of a channel or the sender of a publication.
type clientInfo struct {
	User     string          `json:"user"`
	Client   string          `json:"client"`
	ConnInfo json.RawMessage `json:"conn_info,omitempty"`
	ChanInfo json.RawMessage `json:"chan_info,omitempty"`
}

func memberInfo(m *clientv1.Member) *clientInfo {
	return &clientInfo{User: m.GetUser(), Client: m.GetSession(), ConnInfo: onlyJSON(m.GetClaims()), ChanInfo: onlyJSON(codec.SignedData(m))}
}

// senderInfo returns nil for a backend's publication that names no sender.
func senderInfo(p *clientv1.Publication) *clientInfo {
	s := p.GetSender()
	if s == nil && !p.GetFromClient() {
		return nil
	}
	return &clientInfo{User: s.GetUser(), Client: s.GetSession(), ConnInfo: onlyJSON(s.GetClaims()), ChanInfo: onlyJSON(s.GetData())}
}

// onlyJSON returns data if it is JSON, and nil otherwise.
func onlyJSON(data []byte) json.RawMessage {
	if !isJSON(data) {
		return nil
	}
	return data
}

// readPresence lists the members of a channel with the given method of x.call.
func (x *execution) readPresence(channel string, read func(proto.Message) (proto.Message, error)) (*appv1.PresenceResponse, error) {
	rule, err := x.findRule(api.ScopeRead, channel)
	if err != nil {
		return nil, err
	}
	if !rule.Presence {
		return nil, notAvailable.errorf(`the channel has no presence; set "presence: true" in the channel's rule`)
	}
	response, err := read(&appv1.PresenceRequest{Channel: channel})
	presence, _ := response.(*appv1.PresenceResponse)
	return presence, err
}

type presenceCommand struct {
	Channel string `json:"channel"`
	// With any of these options, the caller reads another field of the result, and would see an empty channel.
	Limit   int32  `json:"limit"`
	Cursor  string `json:"cursor"`
	Ordered bool   `json:"ordered"`
}

func (c *presenceCommand) start(x *execution) outcome {
	if err := cmp.Or(refuseOption("limit", c.Limit != 0), refuseOption("cursor", c.Cursor != ""),
		refuseOption("ordered", c.Ordered)); err != nil {
		return completed(nil, err)
	}
	p, err := x.readPresence(c.Channel, x.call.Do)
	if err != nil {
		return completed(nil, err)
	}
	if len(p.GetMembers()) < int(p.GetTotal()) { // the result has no way to mark a partial list
		return completed(nil, limitExceeded.errorf("the channel has %d members, but only %d can be listed; use presence_stats", p.GetTotal(), len(p.GetMembers())))
	}
	members := make(map[string]*clientInfo, len(p.GetMembers()))
	for _, m := range p.GetMembers() {
		if err := x.countRead(len(m.GetUser()) + len(m.GetClaims()) + len(m.GetData())); err != nil {
			return completed(nil, err)
		}
		members[m.GetSession()] = memberInfo(m)
	}
	return completed(map[string]any{"presence": members}, nil)
}

type presenceStatsCommand struct {
	Channel string `json:"channel"`
}

func (c *presenceStatsCommand) start(x *execution) outcome {
	p, err := x.readPresence(c.Channel, x.call.Peek)
	return completed(map[string]uint32{"num_clients": p.GetTotal(), "num_users": p.GetUsers()}, err)
}
