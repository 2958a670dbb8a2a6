package sse

import (
	"bytes"
	"strconv"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/support/rawjson"
)

// outline decodes as much of a server frame as a follower needs. Every subscriber does this for every message, so it
// leaves out the application's data. It relies on this node's own encoding, which has no white space outside that data.
func outline(payload []byte) []*clientv1.ServerMessage {
	if members, ok := bytes.CutPrefix(payload, []byte(`{"publication":{`)); ok {
		body := &clientv1.ServerMessage_Publication{Publication: outlinePublication(members)}
		return []*clientv1.ServerMessage{{Body: body}}
	}
	if object, ok := bytes.CutPrefix(payload, []byte(`{"state":`)); ok {
		return []*clientv1.ServerMessage{{Body: &clientv1.ServerMessage_State{State: outlineState(object)}}}
	}
	if bytes.HasPrefix(payload, []byte(`{"direct":`)) {
		return nil
	}
	messages, _ := codec.DecodeServer(codec.JSON, payload) // cannot fail, because this node encoded the payload
	return messages
}

// outlinePublication reads the members that precede a publication's data, and does not look at the rest.
func outlinePublication(members []byte) *clientv1.Publication {
	p := new(clientv1.Publication)
	if value, rest, ok := cutMember(members, `"channel":`); ok {
		p.Channel, members = rawjson.Unquote(value), rest
	}
	if value, rest, ok := cutMember(members, `"seq":`); ok {
		p.Seq, members = readNumber(value), rest
	}
	if value, _, ok := cutMember(members, `"event":`); ok {
		p.Event = rawjson.Unquote(value)
	}
	return p
}

// cutMember returns the string or number of the first member and the members after it, if it has the given name.
func cutMember(members []byte, name string) (value, rest []byte, ok bool) {
	if members, ok = bytes.CutPrefix(members, []byte(name)); !ok {
		return nil, nil, false
	}
	isQuoted := false
	for i := 0; i < len(members); i++ {
		switch c := members[i]; {
		case c == '\\':
			i++
		case c == '"':
			isQuoted = !isQuoted
		case !isQuoted && (c == ',' || c == '}'):
			return members[:i], members[i+1:], true
		}
	}
	return nil, nil, false
}

// outlineState reads a state message without its operations. It must skip them, because "more" follows them.
func outlineState(object []byte) *clientv1.State {
	s := new(clientv1.State)
	for name, value := range rawjson.Elements(object[:len(object)-1]) {
		switch string(name) {
		case `"channel"`:
			s.Channel = rawjson.Unquote(value)
		case `"incarnation"`:
			s.Incarnation = rawjson.Unquote(value)
		case `"seq"`:
			s.Seq = readNumber(value)
		case `"snapshot"`:
			s.Snapshot = string(value) == "true"
		case `"more"`:
			s.More = string(value) == "true"
		}
	}
	return s
}

func readNumber(value []byte) uint64 {
	n, _ := strconv.ParseUint(string(value), 10, 64) // cannot fail, because this node encoded the number
	return n
}
