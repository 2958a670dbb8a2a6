package codec

import (
	"bytes"
	"encoding/json"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	clientv1 "hawser/proto/client/v1"
)

// random fills messages with random values. It uses reflection, so new fields are tested
// automatically.
type random struct{ *rand.Rand }

// texts holds strings that commonly break encoders.
var texts = []string{"", "a", "news.sport", `"quoted" \ slash`, "line\nend\r\t", "nul\x00bell\x07", "ünïcödé", "\u2028\u2029",
	"😀 outside the BMP", "\uFFFD", "</script>", strings.Repeat("long ", 300)}

// payloads holds samples of application data, including JSON, text and binary data.
var payloads = [][]byte{nil, []byte(`{"a":1}`), []byte(`null`), []byte(`"text"`), []byte(`[1, 2]`), []byte(` true `), []byte("-0.5e3"),
	[]byte("plain text"), []byte("{not json"), []byte("\xff\x00\xfe"), []byte("a\u2028b"), []byte("\x00"), []byte(`"\ud800"`), []byte("\"\xff\""),
	[]byte(strings.Repeat("[", MaxDataDepth+1) + strings.Repeat("]", MaxDataDepth+1))}

func (r random) fill(m protoreflect.Message) {
	fields := m.Descriptor().Fields()
	for i := range fields.Len() {
		f := fields.Get(i)
		if f.ContainingOneof() != nil || r.IntN(4) == 0 {
			continue
		}
		r.set(m, f)
	}
}

func (r random) set(m protoreflect.Message, f protoreflect.FieldDescriptor) {
	switch {
	case f.IsMap():
		for range r.IntN(4) {
			m.Mutable(f).Map().Set(r.text().MapKey(), r.text())
		}
		return
	case f.Name() == "filter":
		r.filter(m.Mutable(f).List())
		return
	case f.IsList():
		for range r.IntN(4) {
			r.fill(m.Mutable(f).List().AppendMutable().Message())
		}
		return
	}
	switch f.Kind() {
	case protoreflect.StringKind:
		m.Set(f, r.text())
	case protoreflect.BytesKind:
		m.Set(f, protoreflect.ValueOfBytes(payloads[r.IntN(len(payloads))]))
	case protoreflect.Uint32Kind:
		m.Set(f, protoreflect.ValueOfUint32(r.Uint32()>>r.IntN(32)))
	case protoreflect.Uint64Kind:
		m.Set(f, protoreflect.ValueOfUint64(r.Uint64()>>r.IntN(64)))
	case protoreflect.BoolKind:
		m.Set(f, protoreflect.ValueOfBool(r.IntN(2) == 0))
	case protoreflect.MessageKind:
		r.fill(m.Mutable(f).Message())
	default:
		panic("random: no value for a field of kind " + f.Kind().String())
	}
}

func (r random) text() protoreflect.Value {
	return protoreflect.ValueOfString(texts[r.IntN(len(texts))])
}

// filter adds random conditions, sorted as in JSON. Each combination of tag and operator
// appears at most once.
func (r random) filter(all protoreflect.List) {
	for _, tag := range slices.Sorted(slices.Values(texts)) {
		for _, is := range []string{"", "in", "not"} {
			if r.IntN(10) > 0 {
				continue
			}
			c := &clientv1.Condition{Tag: tag, Is: is, Values: []string{}}
			for range r.IntN(4) {
				c.Values = append(c.Values, r.text().String())
			}
			all.Append(protoreflect.ValueOfMessage(c.ProtoReflect()))
		}
	}
}

// body fills m and sets its body to the nth message type.
func (r random) body(m protoreflect.Message, n int) {
	kinds := m.Descriptor().Oneofs().ByName("body").Fields()
	r.fill(m)
	r.fill(m.Mutable(kinds.Get(n % kinds.Len())).Message())
}

func (r random) client(n int) *clientv1.ClientMessage {
	m := new(clientv1.ClientMessage)
	r.body(m.ProtoReflect(), n)
	return m
}

func (r random) server(n int) *clientv1.ServerMessage {
	m := new(clientv1.ServerMessage)
	r.body(m.ProtoReflect(), n)
	return m
}

// kindCount returns the number of message types in m's body oneof.
func kindCount(m proto.Message) int {
	return m.ProtoReflect().Descriptor().Oneofs().ByName("body").Fields().Len()
}

// asJSON returns m as it would look after a round trip through JSON. JSON and text data
// become a single JSON value, filters are sorted, and unknown fields are removed.
func asJSON[M proto.Message](t *testing.T, m M) M {
	t.Helper()
	m = proto.Clone(m).(M)
	dropUnknown(m.ProtoReflect())
	m.ProtoReflect().Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		each(f, v, func(body protoreflect.Message) { dataAsJSON(t, body) })
		return true
	})
	return m
}

// dataAsJSON converts the application data in m and its nested messages to the form that it
// has after a round trip through JSON.
func dataAsJSON(t *testing.T, m protoreflect.Message) {
	t.Helper()
	if data := m.Descriptor().Fields().ByName("data"); data != nil && m.Has(data) {
		m.Set(data, protoreflect.ValueOfBytes(jsonData(t, m.Get(data).Bytes())))
	}
	if filter := m.Descriptor().Fields().ByName("filter"); filter != nil && m.Has(filter) {
		sortFilter(m.Mutable(filter).List())
	}
	for _, name := range []protoreflect.Name{"claims", "app_claims"} {
		if claims := m.Descriptor().Fields().ByName(name); claims != nil && !IsObject(m.Get(claims).Bytes()) {
			m.Clear(claims)
		}
	}
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		each(f, v, func(part protoreflect.Message) { dataAsJSON(t, part) })
		return true
	})
}

// sortFilter sorts conditions by tag and operator. If two conditions have the same tag and
// operator, it keeps the last.
func sortFilter(all protoreflect.List) {
	named := make(map[[2]string]protoreflect.Value)
	for i := range all.Len() {
		c := all.Get(i).Message().Interface().(*clientv1.Condition)
		named[[2]string{c.GetTag(), c.GetIs()}] = all.Get(i)
	}
	all.Truncate(0)
	for _, name := range slices.SortedFunc(maps.Keys(named), func(a, b [2]string) int { return slices.Compare(a[:], b[:]) }) {
		all.Append(named[name])
	}
}

func jsonData(t *testing.T, data []byte) []byte {
	t.Helper()
	switch {
	case !utf8.Valid(data):
		return data
	case json.Valid(data) && !IsTooDeep(data):
		return bytes.Trim(data, " \t\r\n") // surrounding white space is not part of a value (RFC 8259 §2)
	case bytes.ContainsFunc(data, isNoText):
		return data
	}
	return appendString(nil, string(data))
}

func dropUnknown(m protoreflect.Message) {
	m.SetUnknown(nil)
	m.Range(func(f protoreflect.FieldDescriptor, v protoreflect.Value) bool {
		each(f, v, dropUnknown)
		return true
	})
}

// each calls fn for each message in a field.
func each(f protoreflect.FieldDescriptor, v protoreflect.Value, fn func(protoreflect.Message)) {
	switch {
	case f.Kind() != protoreflect.MessageKind || f.IsMap():
	case f.IsList():
		for i := range v.List().Len() {
			fn(v.List().Get(i).Message())
		}
	default:
		fn(v.Message())
	}
}
