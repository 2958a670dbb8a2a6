package pusher

import (
	"cmp"
	"encoding/base64"
	"fmt"
	"strconv"
	"strings"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
)

// The names of the events that the server sends.
const (
	eventEstablished       = "pusher:connection_established"
	eventPong              = "pusher:pong"
	eventSignedIn          = "pusher:signin_success"
	eventCacheMiss         = "pusher:cache_miss"
	eventSubscriptionError = "pusher:subscription_error"
	eventSubscribed        = "pusher_internal:subscription_succeeded"
	eventMemberAdded       = "pusher_internal:member_added"
	eventMemberRemoved     = "pusher_internal:member_removed"
	eventUnnamed           = "message"        // for a publication without an event name
	eventDirect            = "hawser:message" // for a direct message, which has no channel
)

// clientPrefix starts the name of every event that a client has sent.
const clientPrefix = "client-"

const emptyData = "{}"

// AppendShared implements ports.Dialect.
func (*Dialect) AppendShared(dst []byte, m *clientv1.ServerMessage, binary bool) []byte {
	switch body := m.Body.(type) {
	case *clientv1.ServerMessage_Publication:
		return appendPublication(dst, body.Publication, binary)
	case *clientv1.ServerMessage_Direct:
		return appendEvent(dst, eventDirect, "", DecodeData(body.Direct.GetData()))
	case *clientv1.ServerMessage_Join:
		who := memberOf(body.Join.GetMember())
		return appendEvent(dst, eventMemberAdded, body.Join.GetChannel(), fmt.Sprintf(`{"user_id":%s,"user_info":%s}`, quote(who.ID), who.infoOrNull()))
	case *clientv1.ServerMessage_Leave:
		who := memberOf(body.Leave.GetMember())
		return appendEvent(dst, eventMemberRemoved, body.Leave.GetChannel(), fmt.Sprintf(`{"user_id":%s}`, quote(who.ID)))
	}
	return dst
}

func appendPublication(dst []byte, p *clientv1.Publication, binary bool) []byte {
	event, ok := eventOf(p)
	if !ok {
		return dst
	}
	var data string
	if binary {
		data = base64.StdEncoding.EncodeToString(p.GetData())
	} else {
		data = DecodeData(p.GetData())
	}
	dst = appendEvent(dst, event, p.GetChannel(), data)
	if user := p.GetSender().GetUser(); user != "" {
		dst = append(dst[:len(dst)-1], `,"user_id":`...) // reopens the object
		dst = append(append(dst, quote(user)...), '}')
	}
	return dst
}

// eventOf returns the name under which clients receive a publication, or false if they must not
// receive it. Applications trust every event without clientPrefix to come from their backend, and
// so does pusher-js with every event on an encrypted channel or a user's channel.
func eventOf(p *clientv1.Publication) (event string, ok bool) {
	event = cmp.Or(p.GetEvent(), eventUnnamed)
	switch kind := KindOf(p.GetChannel()); {
	case IsReserved(event), p.GetFromClient() && (kind == Encrypted || kind == User):
		return "", false
	case p.GetFromClient() && !strings.HasPrefix(event, clientPrefix):
		return clientPrefix + event, true
	}
	return event, true
}

// appendEvent appends an event. Its data is always a string, which every client can decode. The
// channel is omitted if it is empty.
func appendEvent(dst []byte, event, channel, data string) []byte {
	dst = append(append(dst, `{"event":`...), quote(event)...)
	if channel != "" {
		dst = append(append(dst, `,"channel":`...), quote(channel)...)
	}
	dst = append(append(dst, `,"data":`...), quote(data)...)
	return append(dst, '}')
}

func newEvent(event, channel, data string) []byte { return appendEvent(nil, event, channel, data) }

// newError returns a pusher:error event. Unlike the data of other events, its data is an object,
// which the Swift client requires. A code of 0 is written as null.
func newError(code uint16, message string) []byte {
	number := "null"
	if code != 0 {
		number = strconv.Itoa(int(code))
	}
	return fmt.Appendf(nil, `{"event":"pusher:error","data":{"code":%s,"message":%s}}`, number, quote(message))
}

// memberOf converts a member, which may be a client of any protocol. Its info is always signed.
func memberOf(m *clientv1.Member) member {
	who := member{ID: m.GetUser(), Info: codec.SignedData(m)}
	if len(who.Info) == 0 {
		who.Info = m.GetClaims()
	}
	return who
}

func (m member) infoOrNull() []byte {
	if len(m.Info) == 0 {
		return []byte("null")
	}
	return m.Info
}

// presenceData returns the data of the event that confirms a subscription to a presence channel.
func presenceData(p *clientv1.Presence) string {
	var ids, hash []byte
	for i, m := range p.GetMembers() {
		if i > 0 {
			ids, hash = append(ids, ','), append(hash, ',')
		}
		id := quote(m.GetUser())
		ids = append(ids, id...)
		hash = append(append(append(hash, id...), ':'), memberOf(m).infoOrNull()...)
	}
	return fmt.Sprintf(`{"presence":{"count":%d,"ids":[%s],"hash":{%s}}}`, p.GetUsers(), ids, hash)
}

// quote returns text as a JSON string.
func quote(text string) []byte { return codec.EncodeText([]byte(text)) }
