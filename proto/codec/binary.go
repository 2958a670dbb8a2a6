package codec

import (
	"encoding/binary"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	clientv1 "hawser/proto/client/v1"
)

// The type bytes of hawser.v1.proto let a relay or router identify a message without
// decoding it. Values below 0x80 are commands, and the rest are responses and push
// messages. TypeUnknown represents a message that this version does not recognize.
const (
	TypeUnknown     byte = 0x00
	TypeConnect     byte = 0x01
	TypePublish     byte = 0x02
	TypeSubscribe   byte = 0x03
	TypeUnsubscribe byte = 0x04
	TypeRPC         byte = 0x05
	TypeRefresh     byte = 0x06
	TypePing        byte = 0x07
	TypeGetPresence byte = 0x08
	TypeGetHistory  byte = 0x09
	TypeStream      byte = 0x0a
	TypeUpdate      byte = 0x0b
	TypeSetMember   byte = 0x0c

	TypeConnected    byte = 0x81
	TypePublished    byte = 0x82
	TypeSubscribed   byte = 0x83
	TypeUnsubscribed byte = 0x84
	TypeRPCResult    byte = 0x85
	TypeRefreshed    byte = 0x86
	TypePong         byte = 0x87
	TypeError        byte = 0x88
	TypePublication  byte = 0x89
	TypeDirect       byte = 0x8a
	TypeDisconnect   byte = 0x8b
	TypeMove         byte = 0x8c
	TypePresence     byte = 0x8d
	TypeHistory      byte = 0x8e
	TypeJoin         byte = 0x8f
	TypeLeave        byte = 0x90
	TypeDegraded     byte = 0x91
	TypeState        byte = 0x92
	TypeUpdated      byte = 0x93
	TypeMember       byte = 0x94
	TypeAccess       byte = 0x95
)

func clientType(m *clientv1.ClientMessage) byte {
	switch m.Body.(type) {
	case *clientv1.ClientMessage_Connect:
		return TypeConnect
	case *clientv1.ClientMessage_Publish:
		return TypePublish
	case *clientv1.ClientMessage_Subscribe:
		return TypeSubscribe
	case *clientv1.ClientMessage_Unsubscribe:
		return TypeUnsubscribe
	case *clientv1.ClientMessage_Rpc:
		return TypeRPC
	case *clientv1.ClientMessage_Refresh:
		return TypeRefresh
	case *clientv1.ClientMessage_Ping:
		return TypePing
	case *clientv1.ClientMessage_Presence:
		return TypeGetPresence
	case *clientv1.ClientMessage_History:
		return TypeGetHistory
	case *clientv1.ClientMessage_Stream:
		return TypeStream
	case *clientv1.ClientMessage_Member:
		return TypeSetMember
	case *clientv1.ClientMessage_Update:
		return TypeUpdate
	}
	return TypeUnknown
}

func serverType(m *clientv1.ServerMessage) byte {
	switch m.Body.(type) {
	case *clientv1.ServerMessage_Connected:
		return TypeConnected
	case *clientv1.ServerMessage_Published:
		return TypePublished
	case *clientv1.ServerMessage_Subscribed:
		return TypeSubscribed
	case *clientv1.ServerMessage_Unsubscribed:
		return TypeUnsubscribed
	case *clientv1.ServerMessage_Rpc:
		return TypeRPCResult
	case *clientv1.ServerMessage_Refreshed:
		return TypeRefreshed
	case *clientv1.ServerMessage_Pong:
		return TypePong
	case *clientv1.ServerMessage_Error:
		return TypeError
	case *clientv1.ServerMessage_Publication:
		return TypePublication
	case *clientv1.ServerMessage_Direct:
		return TypeDirect
	case *clientv1.ServerMessage_Disconnect:
		return TypeDisconnect
	case *clientv1.ServerMessage_Move:
		return TypeMove
	case *clientv1.ServerMessage_Presence:
		return TypePresence
	case *clientv1.ServerMessage_History:
		return TypeHistory
	case *clientv1.ServerMessage_Join:
		return TypeJoin
	case *clientv1.ServerMessage_Leave:
		return TypeLeave
	case *clientv1.ServerMessage_Degraded:
		return TypeDegraded
	case *clientv1.ServerMessage_Member:
		return TypeMember
	case *clientv1.ServerMessage_State:
		return TypeState
	case *clientv1.ServerMessage_Updated:
		return TypeUpdated
	case *clientv1.ServerMessage_Access:
		return TypeAccess
	}
	return TypeUnknown
}

func appendServerRecord(dst []byte, m *clientv1.ServerMessage) []byte {
	if isPlainPublication(m) {
		return appendPlainPublication(dst, m.GetPublication())
	}
	return appendRecord(dst, serverType(m), m)
}

// appendRecord appends a type byte, a varint length and the encoded message. Protobuf
// rejects invalid UTF-8 in strings, so invalid bytes are replaced with U+FFFD, as in the
// JSON encoding. The replacement is needed because a backend's error text can contain any
// bytes and must not cause a disconnect.
func appendRecord(dst []byte, kind byte, m proto.Message) []byte {
	record, err := tryAppendRecord(dst, kind, m)
	if err != nil {
		if record, err = tryAppendRecord(dst, kind, withValidText(m)); err != nil {
			// Unreachable, since the schema has no required fields.
			panic("codec: cannot marshal a message with valid UTF-8: " + err.Error())
		}
	}
	return record
}

func tryAppendRecord(dst []byte, kind byte, m proto.Message) ([]byte, error) {
	size := proto.Size(m)
	dst = slices.Grow(dst, 1+protowire.SizeVarint(uint64(size))+size)
	dst = append(dst, kind)
	dst = binary.AppendUvarint(dst, uint64(size))
	return proto.MarshalOptions{UseCachedSize: true}.MarshalAppend(dst, m)
}

// withValidText returns a copy of m in which invalid UTF-8 is replaced with U+FFFD.
func withValidText(m proto.Message) proto.Message {
	m = proto.Clone(m)
	repairUTF8(m.ProtoReflect())
	return m
}

func repairUTF8(m protoreflect.Message) {
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		switch {
		case f.IsMap(): // all maps in the schema have string keys and values
			repairMap(v.Map())
		case f.IsList():
			for i := range v.List().Len() {
				if f.Kind() == protoreflect.StringKind {
					v.List().Set(i, validText(v.List().Get(i)))
				} else {
					repairUTF8(v.List().Get(i).Message())
				}
			}
		case f.Kind() == protoreflect.StringKind:
			m.Set(f, validText(v))
		case f.Kind() == protoreflect.MessageKind:
			repairUTF8(v.Message())
		}
		return true
	})
}

func repairMap(all protoreflect.Map) {
	type entry struct{ key, value protoreflect.Value }
	var entries []entry
	all.Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
		entries = append(entries, entry{k.Value(), v})
		return true
	})
	for _, e := range entries {
		all.Clear(e.key.MapKey())
	}
	for _, e := range entries {
		all.Set(validText(e.key).MapKey(), validText(e.value))
	}
}

func validText(v protoreflect.Value) protoreflect.Value {
	return protoreflect.ValueOfString(strings.ToValidUTF8(v.String(), "\uFFFD"))
}

func decodeRecords[M proto.Message](frame []byte, kindOf func(M) byte, alloc func() M) ([]M, error) {
	if len(frame) == 0 {
		return nil, malformedError("empty frame")
	}
	var out []M
	for len(frame) > 0 {
		if len(out) == MaxMessagesPerFrame {
			return nil, malformedError("the frame contains more than %d messages", MaxMessagesPerFrame)
		}
		kind := frame[0]
		size, n := binary.Uvarint(frame[1:])
		if n <= 0 || size > uint64(len(frame)-1-n) {
			return nil, malformedError("record %d: the record's length extends past the end of the frame", len(out))
		}
		m := alloc()
		body := frame[1+n:][:size]
		if err := proto.Unmarshal(body, m); err != nil {
			return nil, malformedError("record %d: invalid protobuf message", len(out))
		}
		if known := kindOf(m); known != TypeUnknown && known != kind {
			return nil, malformedError("record %d: type byte 0x%02x does not match message type 0x%02x",
				len(out), kind, known)
		}
		out = append(out, m)
		frame = frame[1+n+int(size):]
	}
	return out, nil
}
