package codec

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"strconv"
	"unicode"
	"unicode/utf8"

	clientv1 "hawser/proto/client/v1"
)

// payload is the JSON representation of application data. The "data" field holds any JSON
// value and is passed through unchanged. The "data_base64" field holds data that is neither
// JSON nor text. See "Data" in PROTOCOL.md.
type payload struct {
	Data       json.RawMessage `json:"data"`
	DataBase64 []byte          `json:"data_base64"`
}

func (p payload) bytes() []byte {
	if p.DataBase64 != nil {
		return p.DataBase64
	}
	return p.Data
}

type jsonChannel struct {
	Channel string `json:"channel"`
}

type jsonPosition struct {
	Incarnation string `json:"incarnation"`
	Seq         uint64 `json:"seq"`
}

func (p *jsonPosition) proto() *clientv1.Position {
	if p == nil {
		return nil
	}
	return &clientv1.Position{Incarnation: p.Incarnation, Seq: p.Seq}
}

type jsonError struct {
	Code      uint32 `json:"code"`
	Message   string `json:"message"`
	Temporary bool   `json:"temporary"`
}

func (e *jsonError) proto() *clientv1.Error {
	if e == nil {
		return nil
	}
	return &clientv1.Error{Code: e.Code, Message: e.Message, Temporary: e.Temporary}
}

type jsonClient struct {
	ID          uint32 `json:"id"`
	Traceparent string `json:"traceparent"`
	Tracestate  string `json:"tracestate"`
	Connect     *struct {
		Token         string `json:"token"`
		ResumeToken   string `json:"resume_token"`
		ClientName    string `json:"client_name"`
		ClientVersion string `json:"client_version"`
	} `json:"connect"`
	Subscribe *struct {
		Channel  string        `json:"channel"`
		Since    *jsonPosition `json:"since"`
		Presence bool          `json:"presence"`
		Recover  string        `json:"recover"`
		Filter   jsonFilter    `json:"filter"`
		Grant    string        `json:"grant"`
		Token    string        `json:"token"`
		Access   bool          `json:"access"`
		payload
	} `json:"subscribe"`
	Member      *jsonSetMember `json:"member"`
	Unsubscribe *jsonChannel   `json:"unsubscribe"`
	Publish     *struct {
		Channel     string   `json:"channel"`
		Tags        jsonTags `json:"tags"`
		Event       string   `json:"event"`
		ExcludeSelf bool     `json:"exclude_self"`
		payload
	} `json:"publish"`
	RPC *struct {
		Method string `json:"method"`
		Stream uint32 `json:"stream"`
		payload
	} `json:"rpc"`
	Refresh *struct {
		Token   string `json:"token"`
		Channel string `json:"channel"`
	} `json:"refresh"`
	Ping     *struct{}    `json:"ping"`
	Presence *jsonChannel `json:"presence"`
	History  *struct {
		Channel string        `json:"channel"`
		Since   *jsonPosition `json:"since"`
		Before  *jsonPosition `json:"before"`
		Limit   uint32        `json:"limit"`
		Newest  bool          `json:"newest"`
		Filter  jsonFilter    `json:"filter"`
	} `json:"history"`
	Stream *struct {
		Messages uint32 `json:"messages"`
		End      bool   `json:"end"`
	} `json:"stream"`
	Update *jsonUpdate `json:"update"`
}

func clientFromJSON(raw []byte) (*clientv1.ClientMessage, error) {
	var j jsonClient
	if err := json.Unmarshal(raw, &j); err != nil {
		return nil, malformedError("%v", err)
	}
	return j.proto()
}

func (j *jsonClient) proto() (*clientv1.ClientMessage, error) {
	m := &clientv1.ClientMessage{Id: j.ID, Traceparent: j.Traceparent, Tracestate: j.Tracestate}
	bodies := 0
	if c := j.Connect; c != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Connect{Connect: &clientv1.Connect{Token: c.Token, ResumeToken: c.ResumeToken,
			ClientName: c.ClientName, ClientVersion: c.ClientVersion}}
	}
	if s := j.Subscribe; s != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Subscribe{
			Subscribe: &clientv1.Subscribe{
				Channel:  s.Channel,
				Since:    s.Since.proto(),
				Presence: s.Presence,
				Recover:  s.Recover,
				Filter:   s.Filter,
				Grant:    s.Grant,
				Token:    s.Token,
				Access:   s.Access,
				Data:     s.bytes(),
			},
		}
	}
	if u := j.Unsubscribe; u != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Unsubscribe{Unsubscribe: &clientv1.Unsubscribe{Channel: u.Channel}}
	}
	if p := j.Publish; p != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Publish{
			Publish: &clientv1.Publish{Channel: p.Channel, Data: p.bytes(), Tags: p.Tags,
				Event: p.Event, ExcludeSelf: p.ExcludeSelf},
		}
	}
	if r := j.RPC; r != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Rpc{Rpc: &clientv1.Rpc{Method: r.Method, Stream: r.Stream, Data: r.bytes()}}
	}
	if r := j.Refresh; r != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Refresh{Refresh: &clientv1.Refresh{Token: r.Token, Channel: r.Channel}}
	}
	if j.Member != nil {
		bodies++
		m.Body = j.Member.proto()
	}
	if j.Ping != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}
	}
	if p := j.Presence; p != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Presence{Presence: &clientv1.GetPresence{Channel: p.Channel}}
	}
	if h := j.History; h != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_History{
			History: &clientv1.GetHistory{Channel: h.Channel, Since: h.Since.proto(), Before: h.Before.proto(),
				Limit: h.Limit, Newest: h.Newest, Filter: h.Filter},
		}
	}
	if j.Stream != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Stream{
			Stream: &clientv1.Stream{Messages: j.Stream.Messages, End: j.Stream.End},
		}
	}
	if j.Update != nil {
		bodies++
		m.Body = &clientv1.ClientMessage_Update{Update: j.Update.proto()}
	}
	if bodies > 1 {
		return nil, malformedError(
			"a single JSON object contains %d commands; send multiple commands as an array of objects", bodies)
	}
	return m, nil
}

type jsonMember struct {
	Session  string     `json:"session"`
	User     string     `json:"user"`
	Claims   jsonClaims `json:"claims"`
	Unsigned bool       `json:"unsigned"`
	payload
}

func (m *jsonMember) proto() *clientv1.Member {
	if m == nil {
		return nil
	}
	return &clientv1.Member{Session: m.Session, User: m.User, Claims: m.Claims, Data: m.bytes(), Unsigned: m.Unsigned}
}

// jsonPresent is the body of a presence "join", "leave" or "member" message.
type jsonPresent struct {
	Channel string      `json:"channel"`
	Member  *jsonMember `json:"member"`
}

type jsonPublication struct {
	Channel     string      `json:"channel"`
	Seq         uint64      `json:"seq"`
	Sender      *jsonSender `json:"sender"`
	Tags        jsonTags    `json:"tags"`
	TimeMs      uint64      `json:"time_ms"`
	Event       string      `json:"event"`
	Exclude     string      `json:"exclude_session"`
	FromClient  bool        `json:"from_client"`
	Traceparent string      `json:"traceparent"`
	Tracestate  string      `json:"tracestate"`
	payload
}

func (p *jsonPublication) proto() *clientv1.Publication {
	return &clientv1.Publication{
		Channel:        p.Channel,
		Seq:            p.Seq,
		Data:           p.bytes(),
		Sender:         p.Sender.proto(),
		Tags:           p.Tags,
		TimeMs:         p.TimeMs,
		Event:          p.Event,
		ExcludeSession: p.Exclude,
		FromClient:     p.FromClient,
		Traceparent:    p.Traceparent,
		Tracestate:     p.Tracestate,
	}
}

type jsonServer struct {
	ID        uint32 `json:"id"`
	Connected *struct {
		Session     string      `json:"session"`
		ResumeToken string      `json:"resume_token"`
		PingMs      uint32      `json:"ping_ms"`
		PongMs      uint32      `json:"pong_ms"`
		ResumeMs    uint32      `json:"resume_ms"`
		Node        string      `json:"node"`
		Resumed     bool        `json:"resumed"`
		User        string      `json:"user"`
		ExpiresMs   uint64      `json:"expires_ms"`
		Limits      *jsonLimits `json:"limits"`
	} `json:"connected"`
	Subscribed *struct {
		Channel     string        `json:"channel"`
		Recoverable bool          `json:"recoverable"`
		Position    *jsonPosition `json:"position"`
		Recovered   bool          `json:"recovered"`
		State       bool          `json:"state"`
		ExpiresMs   uint64        `json:"expires_ms"`
		Grant       string        `json:"grant"`
	} `json:"subscribed"`
	Unsubscribed *struct {
		Channel string     `json:"channel"`
		Error   *jsonError `json:"error"`
	} `json:"unsubscribed"`
	Published *struct {
		Position *jsonPosition `json:"position"`
	} `json:"published"`
	RPC *struct {
		payload
		More bool   `json:"more"`
		User string `json:"user"`
	} `json:"rpc"`
	Refreshed *struct {
		ExpiresMs uint64 `json:"expires_ms"`
	} `json:"refreshed"`
	Pong        *struct{}        `json:"pong"`
	Error       *jsonError       `json:"error"`
	Publication *jsonPublication `json:"publication"`
	Direct      *payload         `json:"direct"`
	Disconnect  *struct {
		Code         uint32 `json:"code"`
		Reason       string `json:"reason"`
		Reconnect    bool   `json:"reconnect"`
		RetryAfterMs uint32 `json:"retry_after_ms"`
		URL          string `json:"url"`
	} `json:"disconnect"`
	Move *struct {
		URL      string `json:"url"`
		Node     string `json:"node"`
		WithinMs uint32 `json:"within_ms"`
		Reason   string `json:"reason"`
	} `json:"move"`
	Presence *struct {
		Channel string        `json:"channel"`
		Members []*jsonMember `json:"members"`
		Total   uint32        `json:"total"`
		Users   uint32        `json:"users"`
	} `json:"presence"`
	History *struct {
		Channel      string             `json:"channel"`
		Publications []*jsonPublication `json:"publications"`
		Position     *jsonPosition      `json:"position"`
		More         bool               `json:"more"`
		Gap          bool               `json:"gap"`
		Earlier      *jsonPosition      `json:"earlier"`
		Truncated    bool               `json:"truncated"`
	} `json:"history"`
	Join     *jsonPresent `json:"join"`
	Leave    *jsonPresent `json:"leave"`
	Member   *jsonPresent `json:"member"`
	Degraded *struct {
		On     bool   `json:"on"`
		Reason string `json:"reason"`
	} `json:"degraded"`
	State   *jsonState   `json:"state"`
	Updated *jsonUpdated `json:"updated"`
	Access  *struct {
		Channel  string `json:"channel"`
		ReadOnly bool   `json:"read_only"`
	} `json:"access"`
}

func serverFromJSON(raw []byte) (*clientv1.ServerMessage, error) {
	var j jsonServer
	if err := json.Unmarshal(raw, &j); err != nil {
		return nil, malformedError("%v", err)
	}
	m := &clientv1.ServerMessage{Id: j.ID}
	switch {
	case j.Publication != nil:
		m.Body = &clientv1.ServerMessage_Publication{Publication: j.Publication.proto()}
	case j.Connected != nil:
		c := j.Connected
		m.Body = &clientv1.ServerMessage_Connected{
			Connected: &clientv1.Connected{
				Session:     c.Session,
				ResumeToken: c.ResumeToken,
				PingMs:      c.PingMs,
				PongMs:      c.PongMs,
				ResumeMs:    c.ResumeMs,
				Node:        c.Node,
				Resumed:     c.Resumed,
				User:        c.User,
				ExpiresMs:   c.ExpiresMs,
				Limits:      c.Limits.proto(),
			},
		}
	case j.Subscribed != nil:
		m.Body = &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{
			Channel:     j.Subscribed.Channel,
			Recoverable: j.Subscribed.Recoverable,
			Position:    j.Subscribed.Position.proto(),
			Recovered:   j.Subscribed.Recovered,
			State:       j.Subscribed.State,
			ExpiresMs:   j.Subscribed.ExpiresMs,
			Grant:       j.Subscribed.Grant,
		}}
	case j.Unsubscribed != nil:
		m.Body = &clientv1.ServerMessage_Unsubscribed{
			Unsubscribed: &clientv1.Unsubscribed{Channel: j.Unsubscribed.Channel, Error: j.Unsubscribed.Error.proto()},
		}
	case j.Published != nil:
		m.Body = &clientv1.ServerMessage_Published{
			Published: &clientv1.Published{Position: j.Published.Position.proto()},
		}
	case j.RPC != nil:
		m.Body = &clientv1.ServerMessage_Rpc{Rpc: &clientv1.RpcResult{Data: j.RPC.bytes(), More: j.RPC.More, User: j.RPC.User}}
	case j.Refreshed != nil:
		m.Body = &clientv1.ServerMessage_Refreshed{Refreshed: &clientv1.Refreshed{ExpiresMs: j.Refreshed.ExpiresMs}}
	case j.Pong != nil:
		m.Body = &clientv1.ServerMessage_Pong{Pong: &clientv1.Pong{}}
	case j.Error != nil:
		m.Body = &clientv1.ServerMessage_Error{Error: j.Error.proto()}
	case j.Direct != nil:
		m.Body = &clientv1.ServerMessage_Direct{Direct: &clientv1.Direct{Data: j.Direct.bytes()}}
	case j.Disconnect != nil:
		d := j.Disconnect
		m.Body = &clientv1.ServerMessage_Disconnect{Disconnect: &clientv1.Disconnect{Code: d.Code, Reason: d.Reason,
			Reconnect: d.Reconnect, RetryAfterMs: d.RetryAfterMs, Url: d.URL}}
	case j.Move != nil:
		m.Body = &clientv1.ServerMessage_Move{Move: &clientv1.Move{Url: j.Move.URL, Node: j.Move.Node,
			WithinMs: j.Move.WithinMs, Reason: j.Move.Reason}}
	default:
		j.laterBody(m)
	}
	return m, nil
}

// laterBody decodes the message types that were added after protocol version 1.0.
func (j *jsonServer) laterBody(m *clientv1.ServerMessage) {
	switch {
	case j.Presence != nil:
		p := &clientv1.Presence{Channel: j.Presence.Channel, Total: j.Presence.Total, Users: j.Presence.Users}
		for _, member := range j.Presence.Members {
			p.Members = append(p.Members, member.proto())
		}
		m.Body = &clientv1.ServerMessage_Presence{Presence: p}
	case j.History != nil:
		h := &clientv1.History{
			Channel:   j.History.Channel,
			Position:  j.History.Position.proto(),
			More:      j.History.More,
			Gap:       j.History.Gap,
			Earlier:   j.History.Earlier.proto(),
			Truncated: j.History.Truncated,
		}
		for _, publication := range j.History.Publications {
			if publication != nil {
				h.Publications = append(h.Publications, publication.proto())
			}
		}
		m.Body = &clientv1.ServerMessage_History{History: h}
	case j.Join != nil:
		m.Body = &clientv1.ServerMessage_Join{
			Join: &clientv1.Join{Channel: j.Join.Channel, Member: j.Join.Member.proto()},
		}
	case j.Member != nil:
		m.Body = &clientv1.ServerMessage_Member{
			Member: &clientv1.MemberChanged{Channel: j.Member.Channel, Member: j.Member.Member.proto()},
		}
	case j.Leave != nil:
		m.Body = &clientv1.ServerMessage_Leave{
			Leave: &clientv1.Leave{Channel: j.Leave.Channel, Member: j.Leave.Member.proto()},
		}
	case j.Degraded != nil:
		m.Body = &clientv1.ServerMessage_Degraded{
			Degraded: &clientv1.Degraded{On: j.Degraded.On, Reason: j.Degraded.Reason},
		}
	case j.Access != nil:
		m.Body = &clientv1.ServerMessage_Access{
			Access: &clientv1.Access{Channel: j.Access.Channel, ReadOnly: j.Access.ReadOnly},
		}
	case j.State != nil:
		m.Body = &clientv1.ServerMessage_State{State: j.State.proto()}
	case j.Updated != nil:
		m.Body = &clientv1.ServerMessage_Updated{
			Updated: &clientv1.Updated{Position: j.Updated.Position.proto(), Numbered: j.Updated.Numbered},
		}
	}
}

// decodeJSON decodes a frame that holds an object or an array of objects.
func decodeJSON[M any](frame []byte, one func([]byte) (M, error)) ([]M, error) {
	trimmed := bytes.TrimLeft(frame, " \t\r\n")
	isObject := len(trimmed) > 0 && trimmed[0] == '{'
	isArray := len(trimmed) > 0 && trimmed[0] == '['
	if !isObject && !isArray {
		return nil, malformedError("expected a JSON object or an array of objects")
	}
	if isObject {
		m, err := one(trimmed)
		if err != nil {
			return nil, err
		}
		return []M{m}, nil
	}
	var raws []json.RawMessage
	if err := json.Unmarshal(trimmed, &raws); err != nil {
		return nil, malformedError("%v", err)
	}
	// An empty array is rejected because it would bypass the rate limit, which counts
	// messages.
	if len(raws) == 0 || len(raws) > MaxMessagesPerFrame {
		return nil, malformedError("the frame contains %d messages: must contain between 1 and %d",
			len(raws), MaxMessagesPerFrame)
	}
	out := make([]M, 0, len(raws))
	for i, raw := range raws {
		if len(raw) == 0 || raw[0] != '{' {
			return nil, malformedError("element %d of the array is not an object", i)
		}
		m, err := one(raw)
		if err != nil {
			return nil, err
		}
		out = append(out, m)
	}
	return out, nil
}

func appendClientJSON(b []byte, m *clientv1.ClientMessage) []byte {
	b = appendID(b, m.Id)
	if m.Traceparent != "" {
		b = append(appendString(append(b, `"traceparent":`...), m.Traceparent), ',')
	}
	if m.Tracestate != "" {
		b = append(appendString(append(b, `"tracestate":`...), m.Tracestate), ',')
	}
	switch body := m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		o := object{b: append(b, `"connect":{`...)}
		o.writeText("token", body.Connect.Token)
		o.writeText("resume_token", body.Connect.ResumeToken)
		o.writeText("client_name", body.Connect.ClientName)
		o.writeText("client_version", body.Connect.ClientVersion)
		b = append(o.b, '}')
	case *clientv1.ClientMessage_Subscribe:
		o := object{b: append(b, `"subscribe":{`...)}
		o.writeText("channel", body.Subscribe.Channel)
		o.writePosition("since", body.Subscribe.Since)
		o.writeFlag("presence", body.Subscribe.Presence)
		o.writeText("recover", body.Subscribe.Recover)
		o.writeFilter("filter", body.Subscribe.Filter)
		o.writeText("grant", body.Subscribe.Grant)
		o.writeText("token", body.Subscribe.Token)
		o.writeFlag("access", body.Subscribe.Access)
		o.writeData(body.Subscribe.Data)
		b = append(o.b, '}')
	case *clientv1.ClientMessage_Member:
		b = appendSetMember(b, body.Member)
	case *clientv1.ClientMessage_Unsubscribe:
		b = appendChannel(b, `"unsubscribe":{`, body.Unsubscribe.Channel)
	case *clientv1.ClientMessage_Publish:
		o := object{b: append(b, `"publish":{`...)}
		o.writeText("channel", body.Publish.Channel)
		o.writeData(body.Publish.Data)
		o.writeTags("tags", body.Publish.Tags)
		o.writeText("event", body.Publish.Event)
		o.writeFlag("exclude_self", body.Publish.ExcludeSelf)
		b = append(o.b, '}')
	case *clientv1.ClientMessage_Rpc:
		o := object{b: append(b, `"rpc":{`...)}
		o.writeText("method", body.Rpc.Method)
		o.writeNumber("stream", uint64(body.Rpc.Stream))
		o.writeData(body.Rpc.Data)
		b = append(o.b, '}')
	case *clientv1.ClientMessage_Refresh:
		o := object{b: append(b, `"refresh":{`...)}
		o.writeText("token", body.Refresh.Token)
		o.writeText("channel", body.Refresh.Channel)
		b = append(o.b, '}')
	case *clientv1.ClientMessage_Ping:
		b = append(b, `"ping":{}`...)
	case *clientv1.ClientMessage_Presence:
		b = appendChannel(b, `"presence":{`, body.Presence.Channel)
	case *clientv1.ClientMessage_History:
		o := object{b: append(b, `"history":{`...)}
		o.writeText("channel", body.History.Channel)
		o.writePosition("since", body.History.Since)
		o.writePosition("before", body.History.Before)
		o.writeNumber("limit", uint64(body.History.Limit))
		o.writeFlag("newest", body.History.Newest)
		o.writeFilter("filter", body.History.Filter)
		b = append(o.b, '}')
	case *clientv1.ClientMessage_Stream:
		o := object{b: append(b, `"stream":{`...)}
		o.writeNumber("messages", uint64(body.Stream.Messages))
		o.writeFlag("end", body.Stream.End)
		b = append(o.b, '}')
	case *clientv1.ClientMessage_Update:
		b = appendUpdate(append(b, `"update":`...), body.Update)
	}
	return append(b, '}')
}

// appendServerJSON appends m as JSON. If asBytes is true, publication data is always
// base64-encoded. Otherwise the encoding depends on the content.
func appendServerJSON(b []byte, m *clientv1.ServerMessage, asBytes bool) []byte {
	b = appendID(b, m.Id)
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Publication:
		b = appendPublication(append(b, `"publication":`...), body.Publication, asBytes)
	case *clientv1.ServerMessage_Connected:
		c := body.Connected
		o := object{b: append(b, `"connected":{`...)}
		o.writeText("session", c.Session)
		o.writeText("resume_token", c.ResumeToken)
		o.writeNumber("ping_ms", uint64(c.PingMs))
		o.writeNumber("pong_ms", uint64(c.PongMs))
		o.writeNumber("resume_ms", uint64(c.ResumeMs))
		o.writeText("node", c.Node)
		o.writeFlag("resumed", c.Resumed)
		o.writeText("user", c.User)
		o.writeNumber("expires_ms", c.ExpiresMs)
		o.writeLimits("limits", c.Limits)
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Subscribed:
		o := object{b: append(b, `"subscribed":{`...)}
		o.writeText("channel", body.Subscribed.Channel)
		o.writeFlag("recoverable", body.Subscribed.Recoverable)
		o.writePosition("position", body.Subscribed.Position)
		o.writeFlag("recovered", body.Subscribed.Recovered)
		o.writeFlag("state", body.Subscribed.State)
		o.writeNumber("expires_ms", body.Subscribed.ExpiresMs)
		o.writeText("grant", body.Subscribed.Grant)
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Unsubscribed:
		o := object{b: append(b, `"unsubscribed":{`...)}
		o.writeText("channel", body.Unsubscribed.Channel)
		if e := body.Unsubscribed.Error; e != nil {
			o.writeName("error")
			o.b = appendError(o.b, e)
		}
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Published:
		o := object{b: append(b, `"published":{`...)}
		o.writePosition("position", body.Published.GetPosition())
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Rpc:
		o := object{b: append(b, `"rpc":{`...)}
		o.writeData(body.Rpc.Data)
		o.writeFlag("more", body.Rpc.More)
		o.writeText("user", body.Rpc.User)
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Refreshed:
		o := object{b: append(b, `"refreshed":{`...)}
		o.writeNumber("expires_ms", body.Refreshed.ExpiresMs)
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Pong:
		b = append(b, `"pong":{}`...)
	case *clientv1.ServerMessage_Error:
		b = appendError(append(b, `"error":`...), body.Error)
	case *clientv1.ServerMessage_Direct:
		o := object{b: append(b, `"direct":{`...)}
		o.writeData(body.Direct.Data)
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Disconnect:
		d := body.Disconnect
		b = append(b, `"disconnect":{"code":`...)
		b = strconv.AppendUint(b, uint64(d.Code), 10)
		b = append(b, `,"reason":`...)
		b = appendString(b, d.Reason)
		b = append(b, `,"reconnect":`...)
		b = strconv.AppendBool(b, d.Reconnect)
		b = append(b, `,"retry_after_ms":`...)
		b = strconv.AppendUint(b, uint64(d.RetryAfterMs), 10)
		o := object{b: b, some: true}
		o.writeText("url", d.Url)
		b = append(o.b, '}')
	case *clientv1.ServerMessage_Move:
		o := object{b: append(b, `"move":{`...)}
		o.writeText("url", body.Move.Url)
		o.writeText("node", body.Move.Node)
		o.writeNumber("within_ms", uint64(body.Move.WithinMs))
		o.writeText("reason", body.Move.Reason)
		b = append(o.b, '}')
	default:
		b = appendLater(b, m, asBytes)
	}
	return append(b, '}')
}

// appendLater encodes the message types that were added after protocol version 1.0.
func appendLater(b []byte, m *clientv1.ServerMessage, asBytes bool) []byte {
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Presence:
		o := object{b: append(b, `"presence":{`...)}
		o.writeText("channel", body.Presence.Channel)
		appendList(&o, "members", body.Presence.Members, appendMember)
		o.writeNumber("total", uint64(body.Presence.Total))
		o.writeNumber("users", uint64(body.Presence.Users))
		return append(o.b, '}')
	case *clientv1.ServerMessage_History:
		o := object{b: append(b, `"history":{`...)}
		o.writeText("channel", body.History.Channel)
		appendList(&o, "publications", body.History.Publications, func(b []byte, p *clientv1.Publication) []byte {
			return appendPublication(b, p, asBytes)
		})
		o.writePosition("position", body.History.Position)
		o.writeFlag("more", body.History.More)
		o.writeFlag("gap", body.History.Gap)
		o.writePosition("earlier", body.History.Earlier)
		o.writeFlag("truncated", body.History.Truncated)
		return append(o.b, '}')
	case *clientv1.ServerMessage_Join:
		return appendPresent(append(b, `"join":{`...), body.Join.Channel, body.Join.Member)
	case *clientv1.ServerMessage_Member:
		return appendPresent(append(b, `"member":{`...), body.Member.Channel, body.Member.Member)
	case *clientv1.ServerMessage_Leave:
		return appendPresent(append(b, `"leave":{`...), body.Leave.Channel, body.Leave.Member)
	case *clientv1.ServerMessage_Degraded:
		o := object{b: append(b, `"degraded":{`...)}
		o.writeFlag("on", body.Degraded.On)
		o.writeText("reason", body.Degraded.Reason)
		return append(o.b, '}')
	case *clientv1.ServerMessage_Access:
		o := object{b: append(b, `"access":{`...)}
		o.writeText("channel", body.Access.Channel)
		o.writeFlag("read_only", body.Access.ReadOnly)
		return append(o.b, '}')
	case *clientv1.ServerMessage_State:
		return appendState(append(b, `"state":`...), body.State)
	case *clientv1.ServerMessage_Updated:
		return appendUpdated(append(b, `"updated":`...), body.Updated)
	}
	return b
}

func appendPublication(b []byte, p *clientv1.Publication, asBytes bool) []byte {
	o := object{b: append(b, '{')}
	o.writeText("channel", p.Channel)
	o.writeNumber("seq", p.Seq)
	o.writeText("event", p.Event)
	if asBytes {
		o.base64(p.Data)
	} else {
		o.writeData(p.Data)
	}
	o.writeSender("sender", p.Sender)
	o.writeTags("tags", p.Tags)
	o.writeText("traceparent", p.Traceparent)
	o.writeText("tracestate", p.Tracestate)
	// ForDelivery clears this field before a publication leaves the cluster.
	o.writeText("exclude_session", p.ExcludeSession)
	o.writeFlag("from_client", p.FromClient) // WithoutSenderDetails clears this field
	o.writeNumber("time_ms", p.TimeMs)
	return append(o.b, '}')
}

func appendMember(b []byte, m *clientv1.Member) []byte {
	o := object{b: append(b, '{')}
	o.writeText("session", m.GetSession())
	o.writeText("user", m.GetUser())
	o.writeClaims("claims", m.GetClaims())
	o.writeData(m.GetData())
	o.writeFlag("unsigned", m.GetUnsigned()) // WithoutMemberDetails clears this field
	return append(o.b, '}')
}

// appendPresent appends the fields and closing brace of a presence "join", "leave" or
// "member" message.
func appendPresent(b []byte, channel string, m *clientv1.Member) []byte {
	o := object{b: b}
	o.writeText("channel", channel)
	if m != nil {
		o.writeName("member")
		o.b = appendMember(o.b, m)
	}
	return append(o.b, '}')
}

// appendList writes the items as an array-valued member of the JSON object o. It writes
// nothing if there are no items.
func appendList[T any](o *object, name string, items []T, one func([]byte, T) []byte) {
	if len(items) == 0 {
		return
	}
	o.writeName(name)
	o.b = append(o.b, '[')
	for i, item := range items {
		if i > 0 {
			o.b = append(o.b, ',')
		}
		o.b = one(o.b, item)
	}
	o.b = append(o.b, ']')
}

// appendID appends the opening brace of a message. If id is nonzero, it also writes the id
// and a comma. The caller must append the message body, or the JSON will be invalid.
func appendID(b []byte, id uint32) []byte {
	if id == 0 {
		return append(b, '{')
	}
	b = append(b, `{"id":`...)
	b = strconv.AppendUint(b, uint64(id), 10)
	return append(b, ',')
}

func appendChannel(b []byte, open, channel string) []byte {
	o := object{b: append(b, open...)}
	o.writeText("channel", channel)
	return append(o.b, '}')
}

func appendError(b []byte, e *clientv1.Error) []byte {
	b = append(b, `{"code":`...)
	b = strconv.AppendUint(b, uint64(e.Code), 10)
	b = append(b, `,"message":`...)
	b = appendString(b, e.Message)
	b = append(b, `,"temporary":`...)
	b = strconv.AppendBool(b, e.Temporary)
	return append(b, '}')
}

// object is a helper for writing the members of a JSON object. It omits members with zero
// values.
type object struct {
	b    []byte
	some bool
}

func (o *object) writeName(name string) {
	if o.some {
		o.b = append(o.b, ',')
	}
	o.some = true
	o.b = append(o.b, '"')
	o.b = append(o.b, name...)
	o.b = append(o.b, '"', ':')
}

func (o *object) writeText(name, value string) {
	if value != "" {
		o.writeName(name)
		o.b = appendString(o.b, value)
	}
}

func (o *object) writeNumber(name string, value uint64) {
	if value != 0 {
		o.writeName(name)
		o.b = strconv.AppendUint(o.b, value, 10)
	}
}

func (o *object) writeFlag(name string, value bool) {
	if value {
		o.writeName(name)
		o.b = append(o.b, "true"...)
	}
}

func (o *object) writePosition(name string, p *clientv1.Position) {
	if p == nil {
		return
	}
	o.writeName(name)
	in := object{b: append(o.b, '{')}
	in.writeText("incarnation", p.Incarnation)
	in.writeNumber("seq", p.Seq)
	o.b = append(in.b, '}')
}

// writeData writes application data in the form that suits its content. Valid JSON is written
// unchanged. Other text, including JSON that is nested too deeply, is written as a string.
// Anything else is base64-encoded. For example, `nats pub hw.fire.demo.news hello` arrives
// as "hello".
func (o *object) writeData(data []byte) {
	switch {
	case len(data) == 0:
	case !utf8.Valid(data): // checked first, because json.Valid accepts invalid UTF-8
		o.base64(data)
	case json.Valid(data) && !nestsBeyond(data, MaxDataDepth):
		o.writeName("data")
		o.b = append(o.b, data...)
	case bytes.ContainsFunc(data, isNoText):
		o.base64(data)
	default:
		o.writeName("data")
		o.b = appendString(o.b, string(data))
	}
}

// base64 writes application data as the data_base64 member, even if the data is empty.
func (o *object) base64(data []byte) {
	o.writeName("data_base64")
	o.b = append(o.b, '"')
	o.b = base64.StdEncoding.AppendEncode(o.b, data)
	o.b = append(o.b, '"')
}

// isNoText reports whether r is a control character that indicates binary data. Checking
// for valid UTF-8 is not enough, because binary data such as 00 07 passes that check.
func isNoText(r rune) bool {
	return unicode.IsControl(r) && r != '\t' && r != '\n' && r != '\r'
}

// appendString appends s as a JSON string (RFC 8259 §7). It replaces invalid UTF-8 with
// U+FFFD. It escapes U+2028 and U+2029, which older JavaScript engines treat as line
// terminators.
func appendString(b []byte, s string) []byte {
	const hex = "0123456789abcdef"
	b = append(b, '"')
	start := 0
	for i := 0; i < len(s); {
		if c := s[i]; c < utf8.RuneSelf {
			if c >= ' ' && c != '"' && c != '\\' {
				i++
				continue
			}
			b = append(b, s[start:i]...)
			switch c {
			case '"', '\\':
				b = append(b, '\\', c)
			case '\n':
				b = append(b, '\\', 'n')
			case '\r':
				b = append(b, '\\', 'r')
			case '\t':
				b = append(b, '\\', 't')
			default:
				b = append(b, '\\', 'u', '0', '0', hex[c>>4], hex[c&15])
			}
			i++
			start = i
			continue
		}
		r, size := utf8.DecodeRuneInString(s[i:])
		isInvalid := r == utf8.RuneError && size == 1
		if isInvalid || r == '\u2028' || r == '\u2029' {
			b = append(b, s[start:i]...)
			b = append(b, '\\', 'u', hex[r>>12&15], hex[r>>8&15], hex[r>>4&15], hex[r&15])
			i += size
			start = i
			continue
		}
		i += size
	}
	b = append(b, s[start:]...)
	return append(b, '"')
}
