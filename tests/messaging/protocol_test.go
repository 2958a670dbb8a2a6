package messaging

import (
	"encoding/hex"
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"os"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"hawser/edge/node/config"
	"hawser/edge/transport/admission"
	"hawser/proto/cause"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/tests/harness"
)

// rewrite makes the tests update the generated tables in the documents.
var rewrite = flag.Bool("rewrite", false, "write the generated tables into PROTOCOL.md")

const protocolFile = "proto/PROTOCOL.md"

func readProtocol(t *testing.T) string {
	t.Helper()
	return harness.MustRead(t, harness.FromRoot(protocolFile))
}

// TestProtocolTables verifies that each generated table matches the code.
func TestProtocolTables(t *testing.T) {
	text := readProtocol(t)
	want := text
	for name, table := range map[string]string{"refusals": refusalTable(), "types": typeTable(), "limits": limitTable(), "causes": causeTable(), "ends": endTable(), "breaks": breakTable()} {
		block := regexp.MustCompile(`(?s)(<!-- ` + name + `: [^\n]*-->\n).*?(<!-- end -->)`)
		if !block.MatchString(want) {
			t.Fatalf("%s has no table %s", protocolFile, name)
		}
		want = block.ReplaceAllString(want, "${1}\n"+strings.ReplaceAll(table, "$", "$$")+"\n${2}")
	}
	if text == want {
		return
	}
	if !*rewrite {
		t.Fatalf("%s: a table is not what the code says: run go test ./tests/messaging -run TestProtocolTables -rewrite and read the diff", protocolFile)
	}
	if err := os.WriteFile(harness.FromRoot(protocolFile), []byte(want), 0o644); err != nil {
		t.Fatal(err)
	}
}

func refusalTable() string {
	var b strings.Builder
	b.WriteString("| HTTP status | Reason | Retry-After | Close code for browsers | Message |\n|---|---|---|---|---|\n")
	for _, r := range admission.Refusals {
		after, code := "", ""
		if r.RetryAfter > 0 {
			after = fmt.Sprintf("%d s", r.RetryAfter)
		}
		if r.Close != 0 {
			code = fmt.Sprint(uint16(r.Close))
		}
		fmt.Fprintf(&b, "| %d | `%s` | %s | %s | %s |\n", r.Status, r.Reason, after, code, r.Message)
	}
	return b.String()
}

func causeTable() string {
	var b strings.Builder
	b.WriteString("| Code | Name | Initiator | Advice | Description |\n|---|---|---|---|---|\n")
	for _, row := range cause.All() {
		sentence := row.Sentence
		if !row.OnWire {
			sentence += " This code is never sent on the wire."
		}
		fmt.Fprintf(&b, "| %d | `%s` | %s | %s | %s |\n", row.Code, row.Name, row.Who, row.Advice, sentence)
	}
	return b.String()
}

func endTable() string {
	var b strings.Builder
	b.WriteString("| `ended_by` | Description |\n|---|---|\n")
	for _, row := range cause.Ends {
		fmt.Fprintf(&b, "| `%s` | %s |\n", row.Name, row.Sentence)
	}
	return b.String()
}

func breakTable() string {
	var b strings.Builder
	b.WriteString("| `tcp` | Description |\n|---|---|\n")
	for _, row := range cause.Breaks[1:] { // the first entry means no failure
		fmt.Fprintf(&b, "| `%s` | %s |\n", row.Name, row.Sentence)
	}
	return b.String()
}

// typeTable returns the table of type bytes, which it finds by encoding a message of each
// kind.
func typeTable() string {
	rows := map[byte]string{}
	for _, f := range kinds(&clientv1.ClientMessage{}) {
		m := new(clientv1.ClientMessage)
		m.ProtoReflect().Mutable(f)
		rows[codec.AppendClient(nil, codec.Proto, m)[0]] = fmt.Sprintf("client | `%s`", f.Name())
	}
	for _, f := range kinds(&clientv1.ServerMessage{}) {
		m := new(clientv1.ServerMessage)
		m.ProtoReflect().Mutable(f)
		rows[codec.AppendServer(nil, codec.Proto, m)[0]] = fmt.Sprintf("server | `%s`", f.Name())
	}
	var b strings.Builder
	b.WriteString("| Type | Sent by | Body |\n|---|---|---|\n")
	for _, kind := range slices.Sorted(maps.Keys(rows)) {
		fmt.Fprintf(&b, "| 0x%02x | %s |\n", kind, rows[kind])
	}
	return b.String()
}

// limitTable returns the table of default limits that apply to clients.
func limitTable() string {
	c := config.Default()
	rows := []struct {
		key      string
		value    any
		overflow string
	}{
		{"edge.connect_timeout", c.Edge.ConnectTimeout, "Time from the handshake to a verified `connect`. On timeout, the connection closes with 4440."},
		{"edge.max_message_bytes", c.Edge.MaxMessageBytes, "Size of a client message, including all fragments. A larger message closes the connection with 1009."},
		{"edge.rate_messages", c.Edge.RateMessages, "Messages, pings and pongs per second. Excess commands fail with error 429. If the client keeps exceeding the limit, the connection closes with 4429."},
		{"edge.rate_burst", c.Edge.RateBurst, "Messages that a client may send in a burst before the rate limit applies."},
		{"edge.rate_bytes", c.Edge.RateBytes, "Message bytes per second, with a burst of twice that amount. This limit is enforced in the same way as `edge.rate_messages`."},
		{"edge.max_channels", c.Edge.MaxChannels, "Subscriptions per connection. Additional subscriptions fail with error 429."},
		{"edge.max_rpc_in_flight", c.Edge.MaxRPCInFlight, "Pending RPC and history requests per connection, combined. Additional requests fail with error 429."},
		{"edge.outbox_bytes", c.Edge.OutboxBytes, "Data queued for one slow client. At the limit, the channel's `slow` policy applies. By default, the connection closes with 4413."},
		{"edge.outbox_total_bytes", "256MiB on a machine of 2 to 4 GB", "Data queued for all slow clients of a node. At the limit, the `slow` policy applies to the clients with the largest queues."},
		{"edge.recovery_bytes", c.Edge.RecoveryBytes, "Missed publications queued for one connection during recovery. Beyond the limit, `recovered` is false."},
		{"edge.ping_interval", c.Edge.PingInterval, "Heartbeat interval, reported as `ping_ms`."},
		{"edge.pong_timeout", c.Edge.PongTimeout, "Heartbeat timeout, reported as `pong_ms`. On timeout, the connection closes with 4408."},
		{"auth.resume_window", c.Auth.ResumeWindow, "How long a disconnected session can be resumed, reported as `resume_ms`."},
		{"nats.rpc_timeout", c.NATS.RPCTimeout, "Time for a service to respond to an RPC. On timeout, the call fails with error 504."},
	}
	var b strings.Builder
	b.WriteString("| Key | Default | Description |\n|---|---|---|\n")
	for _, r := range rows {
		fmt.Fprintf(&b, "| `%s` | %v | %s |\n", r.key, r.value, r.overflow)
	}
	return b.String()
}

// kinds returns the possible body fields of m in schema order.
func kinds(m proto.Message) []protoreflect.FieldDescriptor {
	fields := m.ProtoReflect().Descriptor().Oneofs().ByName("body").Fields()
	all := make([]protoreflect.FieldDescriptor, fields.Len())
	for i := range all {
		all[i] = fields.Get(i)
	}
	return all
}

// TestProtocolExamples verifies that each JSON example decodes, and that there is an
// example for every kind of message.
func TestProtocolExamples(t *testing.T) {
	text := readProtocol(t)
	seen := map[protoreflect.FullName]bool{}
	for _, frame := range examples(t, text, "json client") {
		checkExample(t, []byte(frame), codec.DecodeClient, codec.AppendClient, seen)
	}
	for _, frame := range examples(t, text, "json server") {
		checkExample(t, []byte(frame), codec.DecodeServer, codec.AppendServer, seen)
	}
	for _, f := range slices.Concat(kinds(&clientv1.ClientMessage{}), kinds(&clientv1.ServerMessage{})) {
		if !seen[f.FullName()] {
			t.Errorf("%s has no example of %s", protocolFile, f.FullName())
		}
	}
}

// checkExample decodes a frame and encodes the result again. The round trip reveals unknown
// fields in an example, because the decoder drops them.
func checkExample[M proto.Message](t *testing.T, frame []byte, decode func(codec.Protocol, []byte) ([]M, error),
	encode func([]byte, codec.Protocol, M) []byte, seen map[protoreflect.FullName]bool) {
	t.Helper()
	messages, err := decode(codec.JSON, frame)
	if err != nil {
		t.Errorf("%s: %v", frame, err)
		return
	}
	var got []any
	for _, m := range messages {
		body := m.ProtoReflect().WhichOneof(m.ProtoReflect().Descriptor().Oneofs().ByName("body"))
		if body == nil {
			t.Errorf("%s: a message that the codec does not know", frame)
			return
		}
		seen[body.FullName()] = true
		got = append(got, parse(t, encode(nil, codec.JSON, m)))
	}
	want := parse(t, frame)
	if _, array := want.([]any); !array {
		want = []any{want}
	}
	if !reflect.DeepEqual(any(got), want) {
		t.Errorf("%s: understood as %v", frame, got)
	}
}

func parse(t *testing.T, text []byte) (value any) {
	t.Helper()
	if err := json.Unmarshal(text, &value); err != nil {
		t.Fatalf("%s: %v", text, err)
	}
	return value
}

// TestProtocolBinary decodes the hexadecimal examples.
func TestProtocolBinary(t *testing.T) {
	text := readProtocol(t)
	subscribe := &clientv1.ClientMessage{Id: 2, Body: &clientv1.ClientMessage_Subscribe{Subscribe: &clientv1.Subscribe{Channel: "news"}}}
	ping := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Ping{Ping: &clientv1.Ping{}}}
	subscribed := &clientv1.ServerMessage{Id: 2, Body: &clientv1.ServerMessage_Subscribed{Subscribed: &clientv1.Subscribed{Channel: "news"}}}
	client, err := codec.DecodeClient(codec.Proto, fromHex(t, examples(t, text, "hex client")))
	if err != nil || len(client) != 2 || !proto.Equal(client[0], ping) || !proto.Equal(client[1], subscribe) {
		t.Errorf("client example: got %v, %v, want %v and %v", client, err, ping, subscribe)
	}
	server, err := codec.DecodeServer(codec.Proto, fromHex(t, examples(t, text, "hex server")))
	if err != nil || len(server) != 1 || !proto.Equal(server[0], subscribed) {
		t.Errorf("server example: got %v, %v, want %v", server, err, subscribed)
	}
}

func fromHex(t *testing.T, lines []string) []byte {
	t.Helper()
	b, err := hex.DecodeString(strings.Join(strings.Fields(strings.Join(lines, " ")), ""))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// examples returns the lines of all code blocks of the given kind.
func examples(t *testing.T, text, kind string) (lines []string) {
	t.Helper()
	for _, m := range regexp.MustCompile("(?s)```"+kind+"\n(.*?)```").FindAllStringSubmatch(text, -1) {
		lines = append(lines, strings.Split(strings.TrimSpace(m[1]), "\n")...)
	}
	if len(lines) == 0 {
		t.Fatalf("the page has no code block of kind %q", kind)
	}
	return lines
}
