package codec

import (
	"encoding/binary"
	"slices"
	"unicode/utf8"

	"google.golang.org/protobuf/encoding/protowire"

	clientv1 "hawser/proto/client/v1"
)

// This file handles the two most frequent records without package proto, which uses reflection for every
// message with a oneof. It covers only their usual fields, and leaves everything else to that package.
// FuzzPlainPublish and FuzzPlainPublication check that the results are the same.

// The tags of the fields in client.proto. Each of them takes one byte.
const (
	tagID = 1<<3 | byte(protowire.VarintType) // ClientMessage and ServerMessage

	tagPublish        = 5<<3 | byte(protowire.BytesType)
	tagPublishChannel = 1<<3 | byte(protowire.BytesType)
	tagPublishData    = 2<<3 | byte(protowire.BytesType)

	tagPublication        = 10<<3 | byte(protowire.BytesType)
	tagPublicationChannel = 1<<3 | byte(protowire.BytesType)
	tagPublicationSeq     = 2<<3 | byte(protowire.VarintType)
	tagPublicationData    = 3<<3 | byte(protowire.BytesType)
	tagPublicationTime    = 6<<3 | byte(protowire.VarintType)
)

// decodePlainPublish decodes a frame that consists of one publish command with only a channel, data and
// an optional ID. It returns nil for any other frame.
func decodePlainPublish(frame []byte) []*clientv1.ClientMessage {
	record, rest, ok := cutBytes(frame, TypePublish)
	if !ok || len(rest) > 0 {
		return nil
	}
	var id uint64
	if len(record) > 0 && record[0] == tagID {
		var n int
		id, n = protowire.ConsumeVarint(record[1:])
		if n < 0 {
			return nil
		}
		record = record[1+n:]
	}
	publish, afterPublish, isPublish := cutBytes(record, tagPublish)
	channel, afterChannel, hasChannel := cutBytes(publish, tagPublishChannel)
	data, afterData, hasData := cutBytes(afterChannel, tagPublishData)
	hasOtherFields := len(afterPublish) > 0 || len(afterData) > 0
	isPlain := isPublish && hasChannel && hasData && !hasOtherFields
	if !isPlain || !utf8.Valid(channel) {
		return nil
	}
	m := new(struct { // one allocation instead of four
		list    [1]*clientv1.ClientMessage
		message clientv1.ClientMessage
		body    clientv1.ClientMessage_Publish
		publish clientv1.Publish
	})
	m.publish.Channel, m.publish.Data = string(channel), append([]byte(nil), data...)
	m.body.Publish = &m.publish
	m.message.Id, m.message.Body = uint32(id), &m.body
	m.list[0] = &m.message
	return m.list[:]
}

// cutBytes splits b after its first field, which must consist of the given tag, a length and a value.
func cutBytes(b []byte, tag byte) (value, rest []byte, ok bool) {
	if len(b) == 0 || b[0] != tag {
		return nil, nil, false
	}
	value, n := protowire.ConsumeBytes(b[1:])
	if n < 0 {
		return nil, nil, false
	}
	return value, b[1+n:], true
}

// isPlainPublication reports whether m is a pushed publication with only a channel, a sequence number, data and a time.
func isPlainPublication(m *clientv1.ServerMessage) bool {
	p := m.GetPublication()
	if p == nil || m.Id != 0 {
		return false
	}
	isTraced := p.Traceparent != "" || p.Tracestate != ""
	hasOrigin := p.Sender != nil || p.FromClient || p.ExcludeSession != "" || isTraced
	hasLabels := len(p.Tags) > 0 || p.Event != ""
	hasUnknown := len(m.ProtoReflect().GetUnknown()) > 0 || len(p.ProtoReflect().GetUnknown()) > 0
	return !hasOrigin && !hasLabels && !hasUnknown && utf8.ValidString(p.Channel)
}

// appendPlainPublication appends the record of a message for which isPlainPublication is true.
func appendPlainPublication(dst []byte, p *clientv1.Publication) []byte {
	size := sizeOfBytes(len(p.Channel)) + sizeOfNumber(p.Seq) + sizeOfBytes(len(p.Data)) + sizeOfNumber(p.TimeMs)
	record := 1 + protowire.SizeBytes(size)
	dst = slices.Grow(dst, 1+protowire.SizeBytes(record))
	dst = binary.AppendUvarint(append(dst, TypePublication), uint64(record))
	dst = binary.AppendUvarint(append(dst, tagPublication), uint64(size))
	if p.Channel != "" {
		dst = protowire.AppendString(append(dst, tagPublicationChannel), p.Channel)
	}
	if p.Seq != 0 {
		dst = binary.AppendUvarint(append(dst, tagPublicationSeq), p.Seq)
	}
	if len(p.Data) > 0 {
		dst = protowire.AppendBytes(append(dst, tagPublicationData), p.Data)
	}
	if p.TimeMs != 0 {
		dst = binary.AppendUvarint(append(dst, tagPublicationTime), p.TimeMs)
	}
	return dst
}

// sizeOfBytes returns the size of a field with n bytes, which is omitted if it is empty.
func sizeOfBytes(n int) int {
	if n == 0 {
		return 0
	}
	return 1 + protowire.SizeBytes(n)
}

// sizeOfNumber returns the size of a varint field, which is omitted if it is zero.
func sizeOfNumber(v uint64) int {
	if v == 0 {
		return 0
	}
	return 1 + protowire.SizeVarint(v)
}
