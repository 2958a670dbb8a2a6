package centrifugo

import (
	"bytes"
	"encoding/binary"
	"encoding/json"
	"testing"
	"time"
	"unicode/utf8"

	"github.com/centrifugal/protocol"

	"hawser/actors/ports"
	"hawser/actors/session"
	clientv1 "hawser/proto/client/v1"
)

var seedMessages = []string{
	`{}`,
	`{"id":1,"connect":{"name":"js","subs":{"a":{"recover":true,"epoch":"e","offset":1}}}}`,
	`{"id":2,"subscribe":{"channel":"a","token":"a.b.c","recover":true,"flag":2}}` + "\n" + `{"id":3,"unsubscribe":{"channel":"a"}}`,
	`{"id":2,"subscribe":{"channel":"a","tf":{"op":"not","nodes":[{"op":"or","nodes":[{"key":"k","cmp":"in","vals":["v"]},{"key":"k","cmp":"ex"}]}]}}}`,
	`{"id":2,"publish":{"channel":"a","data":{"b":[1]}}}` + "\n" + `{"send":{"data":1}}` + "\n" + `{"id":3,"rpc":{"method":"a:b","data":"c"}}`,
	`{"id":2,"history":{"channel":"a","limit":-1,"since":{"offset":2,"epoch":"e"},"reverse":true}}`,
	`{"id":2,"presence":{"channel":"a"}}` + "\n" + `{"id":3,"presence_stats":{"channel":"a"}}`,
	`{"id":2,"refresh":{"token":"t"}}` + "\n" + `{"id":3,"sub_refresh":{"channel":"a","token":"t"}}`,
}

func FuzzJSON(f *testing.F) {
	for _, seed := range seedMessages {
		f.Add([]byte(seed))
	}
	d := newEndpoint(f).json
	f.Fuzz(func(t *testing.T, message []byte) { checkMessage(t, d, message) })
}

func FuzzProtobuf(f *testing.F) {
	e := newEndpoint(f)
	for _, seed := range seedMessages {
		commands, err := e.json.decode([]byte(seed))
		if err != nil {
			f.Fatal(err)
		}
		var message []byte
		for _, c := range commands {
			encoded, err := c.MarshalCF()
			if err != nil {
				f.Fatal(err)
			}
			message = append(binary.AppendUvarint(message, uint64(len(encoded))), encoded...)
		}
		f.Add(message)
	}
	f.Fuzz(func(t *testing.T, message []byte) { checkMessage(t, e.protobuf, message) })
}

// checkMessage passes a message to a new and to an open connection, and answers all resulting
// commands. Every reply must be well-formed, and no command may be left unanswered.
func checkMessage(t *testing.T, d *Dialect, message []byte) {
	for _, start := range []phase{phaseNew, phaseOpen} {
		for _, succeed := range []bool{false, true} {
			tr, out := &translator{dialect: d, phase: start}, &ports.Translation{Now: time.Unix(1, 0)}
			tr.FromClient(message, out)
			for i := 0; i < len(out.Commands); i++ {
				tr.ToClient(ports.Reply{Message: responseTo(out.Commands[i], succeed)}, out)
			}
			answers := 0
			for _, m := range out.Messages {
				if checkReply(t, d, m).Id != 0 {
					answers++
				}
			}
			if tr.phase == phaseClosing {
				continue
			}
			commands, _ := d.decode(message)
			for _, c := range commands {
				if c.Id != 0 && (c.Send == nil || c.Connect != nil) {
					answers--
				}
			}
			if answers != 0 || tr.work != nil {
				t.Fatalf("got %d replies too many, and the remaining work is %+v", answers, tr.work)
			}
		}
	}
}

// responseTo returns an error or an empty response. The translator must not depend on any field of
// the response.
func responseTo(m *clientv1.ClientMessage, succeed bool) *clientv1.ServerMessage {
	switch {
	case !succeed:
		return session.ErrorMessage(m.Id, 403, "no", false)
	case m.GetSubscribe() != nil:
		return &clientv1.ServerMessage{Id: m.Id, Body: &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{Recoverable: true}}}
	}
	return &clientv1.ServerMessage{Id: m.Id}
}

func checkReply(t *testing.T, d *Dialect, m []byte) *protocol.Reply {
	var decoder protocol.ReplyDecoder = protocol.NewProtobufReplyDecoder(m)
	if d.protocol.Text() {
		if decoder = protocol.NewJSONReplyDecoder(m); !json.Valid(m) || !utf8.Valid(m) || bytes.Contains(m, []byte("\n")) {
			t.Fatalf("%q is not one line of JSON", m)
		}
	}
	r, err := decoder.Decode()
	if err != nil {
		t.Fatalf("%q: %v", m, err)
	}
	return r
}

// FuzzPublication checks that no publication can break a client or forge another message.
func FuzzPublication(f *testing.F) {
	for _, seed := range []string{"", "{\n}", "\n", "text", "\xff", "\"\xff\"", `1}},"error":{"x":{`, "1\n2"} {
		f.Add([]byte(seed), false)
		f.Add([]byte(seed), true)
	}
	e := newEndpoint(f)
	f.Fuzz(func(t *testing.T, data []byte, isBinary bool) {
		m := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: &clientv1.Publication{
			Channel: "a", Seq: 7, Data: data, Sender: &clientv1.Sender{Claims: data, Data: data}}}}
		for _, d := range []*Dialect{e.json, e.protobuf} {
			r := checkReply(t, d, d.AppendShared(nil, m, isBinary))
			if r.Error != nil || r.Push.Pub.Offset != 7 || d == e.protobuf && !bytes.Equal(r.Push.Pub.Data, data) {
				t.Fatalf("got %+v", r.Push.Pub)
			}
		}
	})
}

func BenchmarkAppendShared(b *testing.B) {
	m := &clientv1.ServerMessage{Body: &clientv1.ServerMessage_Publication{Publication: &clientv1.Publication{
		Channel: "room:1", Seq: 7, Data: []byte(`{"text":"` + string(bytes.Repeat([]byte("x"), 90)) + `"}`)}}}
	for name, d := range map[string]*Dialect{"json": newEndpoint(b).json, "protobuf": newEndpoint(b).protobuf} {
		b.Run(name, func(b *testing.B) {
			buffer := make([]byte, 0, 256)
			b.ReportAllocs()
			for b.Loop() {
				d.AppendShared(buffer, m, false)
			}
		})
	}
}
