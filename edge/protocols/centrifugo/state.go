package centrifugo

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/centrifugal/protocol"
	"google.golang.org/protobuf/proto"

	"hawser/actors/ports"
	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	clientv1 "hawser/proto/client/v1"
)

// stateVersion is the first byte of a translator's saved state. A JSON object follows. A later
// release may add fields without changing the version if it is safe to ignore them.
const stateVersion = 1

type savedState struct {
	Open          bool                `json:"open,omitempty"`
	Renews        bool                `json:"renews,omitempty"`
	LastID        uint32              `json:"last_id,omitempty"`
	Listed        string              `json:"listed,omitempty"`
	Subscriptions []savedSubscription `json:"subs,omitempty"`
	Calls         []savedCall         `json:"calls,omitempty"`
	Backlog       [][]byte            `json:"backlog,omitempty"` // each is a protocol.Command in protobuf

	Caller         centrifugoproxy.Caller `json:"caller,omitzero"`
	RenewedByProxy bool                   `json:"renewed_by_proxy,omitempty"`
	HasUser        bool                   `json:"has_user,omitempty"`
}

type savedSubscription struct {
	Channel  string `json:"channel"`
	User     string `json:"user,omitempty"`
	Expires  int64  `json:"expires_ms,omitempty"`
	Data     []byte `json:"data,omitempty"`
	ByServer bool   `json:"by_server,omitempty"`
	ByAPI    bool   `json:"by_api,omitempty"`
	Lost     bool   `json:"lost,omitempty"`
}

type savedCall struct {
	ID       uint32 `json:"id,omitempty"` // 0 for a waiting call
	ClientID uint32 `json:"client_id,omitempty"`
	Kind     kind   `json:"kind"`
	Channel  string `json:"channel,omitempty"`
	Request  []byte `json:"request,omitempty"` // a clientv1.Subscribe or a protocol.HistoryRequest, in protobuf
	Newest   uint64 `json:"newest,omitempty"`  // for kindPage, the offset of the channel's end
	Epoch    string `json:"epoch,omitempty"`   // the epoch of that offset; release 0.7.0 omits it

	Method  *string         `json:"method,omitempty"`
	Data    []byte          `json:"data,omitempty"`
	Answer  []byte          `json:"answer,omitempty"`
	Refusal *protocol.Error `json:"refusal,omitempty"`

	RejectUnrecovered bool   `json:"reject_unrecovered,omitempty"`
	Lost              bool   `json:"lost,omitempty"`
	User              string `json:"user,omitempty"`
	Expires           int64  `json:"expires_ms,omitempty"`
}

// AppendState implements ports.Translator. It fails while the connection is opening or closing,
// while a subscription is being refreshed, and while a history call holds a part of its result.
// Release 0.7.0 could not continue these calls.
func (t *translator) AppendState(dst []byte) (state []byte, ok bool) {
	if t.phase != phaseNew && t.phase != phaseOpen {
		return dst, false
	}
	saved := savedState{Open: t.phase == phaseOpen, Renews: t.renews, LastID: t.lastID, Listed: t.listedChannels(),
		Caller: t.caller(), RenewedByProxy: t.renewedByProxy, HasUser: t.hasUser}
	for _, s := range t.subscriptions() {
		saved.Subscriptions = append(saved.Subscriptions, savedSubscription{
			s.channel, s.user, s.expires, []byte(s.data), s.byServer, s.byAPI, s.lost,
		})
	}
	if t.work != nil {
		for _, c := range slices.Concat(t.work.calls, t.work.waiting) {
			one, err := c.save()
			hasPartialResult := c.history != nil && len(c.history.publications) > 0
			if err != nil || c.kind == kindSubRefresh || hasPartialResult {
				return dst, false
			}
			saved.Calls = append(saved.Calls, one)
		}
		for _, c := range t.work.backlog {
			one, err := c.MarshalCF()
			if err != nil {
				return dst, false
			}
			saved.Backlog = append(saved.Backlog, one)
		}
	}
	encoded, err := json.Marshal(saved)
	if err != nil {
		return dst, false
	}
	return append(append(dst, stateVersion), encoded...), true
}

func (c *call) save() (saved savedCall, err error) {
	saved = savedCall{ID: c.id, ClientID: c.clientID, Kind: c.kind, Channel: c.channel,
		Method: c.method, Data: c.data, Answer: c.answer, Refusal: c.refusal}
	if s := c.subscribe; s != nil {
		saved.RejectUnrecovered = s.rejectUnrecovered
		saved.Lost = s.lost
		saved.User = s.terms.user
		saved.Expires = s.terms.expires
		saved.Request, err = proto.Marshal(s.command)
	} else if c.history != nil {
		end := c.history.reader.End
		saved.Newest, saved.Epoch = end.GetSeq(), end.GetIncarnation()
		saved.Request, err = c.history.request.MarshalCF()
	}
	return saved, err
}

// RestoreTranslator implements ports.Dialect.
func (d *Dialect) RestoreTranslator(tenant string, state []byte) (ports.Translator, error) {
	if tenant != d.tenant() {
		return nil, fmt.Errorf("centrifugo: the connection belongs to tenant %q, but centrifugo.tenant is now %q",
			tenant, d.tenant())
	}
	if len(state) == 0 || state[0] != stateVersion {
		return nil, errors.New("centrifugo: the saved state has an unknown version")
	}
	var saved savedState
	if err := json.Unmarshal(state[1:], &saved); err != nil {
		return nil, fmt.Errorf("centrifugo: decoding the saved state: %w", err)
	}
	t := &translator{
		dialect:        d,
		renews:         saved.Renews,
		lastID:         saved.LastID,
		renewedByProxy: saved.RenewedByProxy,
		hasUser:        saved.HasUser,
	}
	t.setCaller(saved.Caller)
	if saved.Open {
		t.phase = phaseOpen
	}
	t.setListedChannels(saved.Listed)
	for _, s := range saved.Subscriptions {
		t.setSubscription(subscription{s.Channel, s.User, s.Expires, string(s.Data), s.ByServer, s.ByAPI, s.Lost})
	}
	for _, s := range saved.Calls {
		c, err := s.restore()
		if err != nil {
			return nil, fmt.Errorf("centrifugo: decoding a saved command: %w", err)
		}
		if w := t.ensureWork(); c.id == 0 {
			w.waiting = append(w.waiting, c)
		} else {
			w.calls = append(w.calls, c)
		}
	}
	for _, encoded := range saved.Backlog {
		c := new(protocol.Command)
		if err := c.UnmarshalCF(encoded); err != nil {
			return nil, fmt.Errorf("centrifugo: decoding a saved command: %w", err)
		}
		t.enqueue(c)
	}
	return t, nil
}

func (s savedCall) restore() (*call, error) {
	c := &call{id: s.ID, clientID: s.ClientID, kind: s.Kind, channel: s.Channel,
		method: s.Method, data: s.Data, answer: s.Answer, refusal: s.Refusal}
	switch s.Kind {
	case kindSubscribe:
		c.subscribe = &subscribeCall{
			new(clientv1.Subscribe),
			s.RejectUnrecovered,
			s.Lost,
			subscription{channel: s.Channel, user: s.User, expires: s.Expires},
		}
		return c, proto.Unmarshal(s.Request, c.subscribe.command)
	case kindNewest, kindPage:
		request := new(protocol.HistoryRequest)
		err := request.UnmarshalCF(s.Request)
		c.history = newHistoryCall(request)
		if s.Kind == kindPage {
			c.history.reader.End = &clientv1.Position{Incarnation: s.Epoch, Seq: s.Newest}
		}
		return c, err
	case kindUnsubscribe, kindExpire, kindLost, kindRefresh, kindRelist, kindPublish, kindRPC,
		kindPresence, kindPresenceStats:
		return c, nil
	}
	return nil, fmt.Errorf("unknown kind %d", s.Kind)
}
