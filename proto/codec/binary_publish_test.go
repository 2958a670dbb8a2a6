package codec

import (
	"bytes"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	clientv1 "hawser/proto/client/v1"
)

func publishFrame(id uint32, p *clientv1.Publish) []byte {
	return AppendClient(nil, Proto, &clientv1.ClientMessage{Id: id, Body: &clientv1.ClientMessage_Publish{Publish: p}})
}

func FuzzPlainPublish(f *testing.F) {
	plain := publishFrame(300, &clientv1.Publish{Channel: "news", Data: bytes.Repeat([]byte("x"), 200)})
	if decodePlainPublish(plain) == nil {
		f.Fatal("decodePlainPublish rejects a plain publish command")
	}
	f.Add(plain)
	f.Add(plain[:len(plain)-1])
	f.Add(bytes.Repeat(plain, 2))
	f.Add(bytes.Replace(plain, []byte("news"), []byte("new\xff"), 1))
	f.Add(publishFrame(0, &clientv1.Publish{Channel: "a", Data: []byte("1")}))
	f.Add(publishFrame(1, &clientv1.Publish{Channel: "a", Data: []byte("1"), Event: "e"}))
	f.Fuzz(func(t *testing.T, frame []byte) {
		input := bytes.Clone(frame)
		got := decodePlainPublish(input)
		if got == nil {
			return
		}
		clear(input) // the result must not share the frame
		want, err := decodeRecords(frame, clientType, func() *clientv1.ClientMessage {
			return new(clientv1.ClientMessage)
		})
		if err != nil || len(want) != 1 || !proto.Equal(got[0], want[0]) {
			t.Errorf("%x: got %v, want %v, %v", frame, got, want, err)
		}
	})
}

func checkPublicationRecord(t *testing.T, id uint32, p *clientv1.Publication) {
	t.Helper()
	m := &clientv1.ServerMessage{Id: id, Body: &clientv1.ServerMessage_Publication{Publication: p}}
	got, want := AppendServer([]byte("before"), Proto, m), appendRecord([]byte("before"), TypePublication, m)
	if !bytes.Equal(got, want) {
		t.Errorf("%v: got %x, want %x", m, got, want)
	}
}

func FuzzPlainPublication(f *testing.F) {
	f.Add(uint32(0), "", uint64(0), []byte(nil), uint64(0))
	f.Add(uint32(0), "news", uint64(1<<40), bytes.Repeat([]byte("x"), 200), uint64(1<<63))
	f.Add(uint32(0), "new\xff", uint64(1), []byte("x"), uint64(1))
	f.Add(uint32(7), "news", uint64(1), []byte("x"), uint64(1))
	f.Fuzz(func(t *testing.T, id uint32, channel string, seq uint64, data []byte, time uint64) {
		checkPublicationRecord(t, id, &clientv1.Publication{Channel: channel, Seq: seq, Data: data, TimeMs: time})
	})
}

// A field that is added to Publication must also be added to isPlainPublication.
func TestPublicationKeepsEveryField(t *testing.T) {
	fields := new(clientv1.Publication).ProtoReflect().Descriptor().Fields()
	for i := range fields.Len() {
		p, f := new(clientv1.Publication), fields.Get(i)
		switch m := p.ProtoReflect(); {
		case f.IsMap():
			m.Mutable(f).Map().Set(protoreflect.ValueOfString("k").MapKey(), protoreflect.ValueOfString("v"))
		case f.Kind() == protoreflect.MessageKind:
			m.Mutable(f)
		default:
			m.Set(f, protoreflect.ValueOf(map[protoreflect.Kind]any{
				protoreflect.StringKind: "x", protoreflect.BytesKind: []byte("x"),
				protoreflect.BoolKind: true, protoreflect.Uint64Kind: uint64(1),
			}[f.Kind()]))
		}
		checkPublicationRecord(t, 0, p)
	}
	unknown := new(clientv1.Publication)
	unknown.ProtoReflect().SetUnknown([]byte{0xf8, 0x07, 1})
	checkPublicationRecord(t, 0, unknown)
}
