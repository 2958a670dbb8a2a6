package api

import (
	"bytes"
	"strconv"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
	"hawser/proto/support/rawjson"
	"hawser/proto/tags"
)

// This file decodes and encodes the most frequent JSON messages without protobuf
// reflection, which would take half of the CPU time of a batch. The results are the same as
// those of package codec; see FuzzDecodePublications and TestAppendBatchResponse.

// decodePublications decodes a publish request, or a batch that contains only publish
// commands, into the empty message m. It returns false and leaves m empty if raw contains
// anything else, such as an error or a field that this file does not know. The caller must
// then use codec.UnmarshalMessage, which produces all error messages.
func decodePublications(raw []byte, m proto.Message) (ok bool) {
	switch q := m.(type) {
	case *appv1.PublishRequest:
		ok = isValidJSON(raw) && decodePublish(rawjson.Trim(raw), q)
	case *appv1.BatchRequest:
		ok = isValidJSON(raw) && decodeBatch(rawjson.Trim(raw), q)
	}
	if !ok {
		proto.Reset(m)
	}
	return ok
}

func isValidJSON(raw []byte) bool { return utf8.Valid(raw) && rawjson.Valid(raw) }

func decodePublish(raw []byte, q *appv1.PublishRequest) bool {
	if raw[0] != '{' {
		return false
	}
	for name, value := range rawjson.Elements(raw) {
		ok := false
		switch string(name) {
		case `"tenant"`:
			q.Tenant, ok = decodeString(value)
		case `"channel"`:
			q.Channel, ok = decodeString(value)
		case `"idempotency_key"`:
			q.IdempotencyKey, ok = decodeString(value)
		case `"event"`:
			q.Event, ok = decodeString(value)
		case `"data"`:
			q.Data, ok = bytes.Clone(value), true // a pending publication must not keep the whole request in memory
		case `"tags"`:
			var err error
			q.Tags, err = tags.Decode(value)
			ok = err == nil
		}
		if !ok {
			return false
		}
	}
	return true
}

func decodeString(raw []byte) (text string, ok bool) {
	if raw[0] != '"' {
		return "", false
	}
	return rawjson.Unquote(raw), true
}

func decodeBatch(raw []byte, q *appv1.BatchRequest) bool {
	commands := onlyMember(raw, `"commands"`)
	if commands == nil || commands[0] != '[' {
		return false
	}
	for _, item := range rawjson.Elements(commands) {
		c := new(struct { // one allocation instead of three
			command appv1.BatchRequest_Command
			body    appv1.BatchRequest_Command_Publish
			publish appv1.PublishRequest
		})
		if publish := onlyMember(item, `"publish"`); publish == nil || !decodePublish(publish, &c.publish) {
			return false
		}
		c.command.Body, c.body.Publish = &c.body, &c.publish
		q.Commands = append(q.Commands, &c.command)
	}
	return true
}

// onlyMember returns the value of the member with the given quoted name. It returns nil
// unless raw is an object with that member and no other.
func onlyMember(raw []byte, quoted string) (found []byte) {
	if raw[0] != '{' {
		return nil
	}
	for name, value := range rawjson.Elements(raw) {
		if string(name) != quoted {
			return nil
		}
		found = value
	}
	return found
}

// appendPublishResponse appends the same JSON as codec.AppendMessage.
func appendPublishResponse(b []byte, m *appv1.PublishResponse) []byte {
	if m.GetPosition() == nil {
		return append(b, "{}"...)
	}
	return codec.AppendMessage(b, m)
}

// appendBatchResponse appends the same JSON as codec.AppendMessage.
func appendBatchResponse(b []byte, m *appv1.BatchResponse) []byte {
	b = append(b, `{"answers":[`...)
	for i, answer := range m.GetAnswers() {
		if i > 0 {
			b = append(b, ',')
		}
		if published := answer.GetPublish(); published != nil {
			b = append(appendPublishResponse(append(b, `{"publish":`...), published), '}')
		} else {
			b = codec.AppendMessage(b, answer)
		}
	}
	b = strconv.AppendUint(append(b, `],"failed":`...), uint64(m.GetFailed()), 10)
	return append(b, '}')
}
