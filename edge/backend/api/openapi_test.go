package api

import (
	"bytes"
	"encoding/json"
	"flag"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/reflect/protoreflect"

	"hawser/proto/support/channelrule"
	"hawser/proto/tags"
)

var rewrite = flag.Bool("rewrite", false, "write openapi.json and grpcschema/descriptors.binpb")

func TestOpenAPI(t *testing.T) {
	want := buildDocument(t)
	if *rewrite {
		if err := os.WriteFile("openapi.json", want, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	if !bytes.Equal(document, want) && !*rewrite {
		t.Error("openapi.json is stale: run this test with -rewrite, read the diff and commit it")
	}
}

// object is a JSON object; encoding/json sorts its keys.
type object = map[string]any

// buildDocument generates the OpenAPI document for the /v1/ paths, using the comments in
// the schema as descriptions.
func buildDocument(t *testing.T) []byte {
	t.Helper()
	compiler := protocompile.Compiler{SourceInfoMode: protocompile.SourceInfoStandard,
		Resolver: protocompile.WithStandardImports(&protocompile.SourceResolver{ImportPaths: []string{"../../../proto"}})}
	files, err := compiler.Compile(t.Context(), "app/v1/app.proto")
	if err != nil {
		t.Fatal(err)
	}
	methods, paths, schemas := files[0].Services().ByName("App").Methods(), object{}, object{}
	for i := range methods.Len() {
		m := methods.Get(i)
		answer := func(schema any, text string) object {
			return object{"description": text, "content": object{"application/json": object{"schema": schema}}}
		}
		paths[shortPath+strings.ToLower(string(m.Name()))] = object{"post": object{
			"operationId": strings.ToLower(string(m.Name())),
			"summary":     commentOf(m),
			"tags":        []string{"App"},
			"requestBody": object{"required": true, "content": object{"application/json": object{"schema": schemaOf(m.Input(), true, schemas)}}},
			"responses": object{
				"200":     answer(schemaOf(m.Output(), false, schemas), "The call succeeded. Individual items in a broadcast, batch or count may still have failed."),
				"default": answer(object{"$ref": "#/components/schemas/Refusal"}, "The call failed. If the status is 503 or 504, the operation may still have taken effect.")},
		}}
	}
	paths[shortPath+AppendMethod] = describeAppend()
	schemas["Refusal"] = object{"type": "object", "required": []string{"code", "message"}, "properties": object{
		"code":    object{"type": "string", "description": "The gRPC or Connect error code, such as not_found."},
		"message": object{"type": "string", "description": "A human-readable description. The text may change between releases."}}}
	maps.Copy(schemas, valueSchemas)
	text, err := json.MarshalIndent(object{
		"openapi":  "3.1.0",
		"info":     object{"title": "hawser for applications", "version": "1", "description": commentOf(files[0].Services().ByName("App"))},
		"servers":  []any{object{"url": "/"}},
		"security": []any{object{"key": []any{}}},
		"paths":    paths,
		"components": object{"schemas": schemas, "securitySchemes": object{
			"key": object{"type": "http", "scheme": "bearer", "description": "An API key. Create one with the command hawser token app."}}},
	}, "", " ")
	if err != nil {
		t.Fatal(err)
	}
	return append(text, '\n')
}

func reference(name string) object { return object{"$ref": "#/components/schemas/" + name} }

// valueSchemas describes the fields whose JSON representation differs from their protobuf
// type.
var valueSchemas = object{
	"UserId": object{"description": "A user ID. An integer is converted to its decimal string.",
		"oneOf": []object{{"type": "string"}, {"type": "integer", "format": "int64"}}},
	"TagValue": object{"description": "The value of a tag. Subscribers receive it as a string.",
		"oneOf": []object{{"type": "string"}, {"type": "number"}, {"type": "boolean"}}},
	"TagValues": object{"description": "One value, or a list of alternatives.",
		"oneOf": []object{{"type": "string"}, {"type": "number"}, {"type": "boolean"}, {"type": "array", "items": reference("TagValue")}}},
	"Comparisons": object{"description": "Comparisons that the tag's value must all satisfy.", "type": "object", "additionalProperties": false,
		"properties": object{tags.In: reference("TagValues"), tags.Not: reference("TagValues"), tags.Prefix: reference("TagValues"),
			tags.Less: reference("Bound"), tags.AtMost: reference("Bound"), tags.Greater: reference("Bound"), tags.AtLeast: reference("Bound")}},
	"Bound": object{"description": "A number. Send it as a string if it is too large for your JSON library.",
		"oneOf": []object{{"type": "number"}, {"type": "string"}}},
	"Condition": object{"description": "The value that a tag must have, a list of alternatives, or comparisons.",
		"oneOf": []object{{"type": "string"}, {"type": "number"}, {"type": "boolean"}, {"type": "array", "items": reference("TagValue")}, reference("Comparisons")}},
}

// requiredMembers lists the fields that a request must contain.
var requiredMembers = map[protoreflect.Name][]string{
	"PublishRequest": {"channel"}, "BroadcastRequest": {"channels"}, "BatchRequest": {"commands"}, "HistoryRequest": {"channel"},
	"PresenceRequest": {"channel"}, "CountRequest": {"channels"}, "SessionsRequest": {"user"}, "SubscribeRequest": {"channels"},
	"UnsubscribeRequest": {"channels"}, "BlockRequest": {"user", "for_ms"}, "UnblockRequest": {"user"},
	"PurgeRequest": {"channel"}, "UpdateRequest": {"channel", "ops"}, "StateRequest": {"channel"},
	"Operation": {"op", "key"},
	"Position":  {"incarnation", "seq"},
}

// neverEmpty lists the string fields that are always present in a response. Other string
// fields are omitted if they are empty.
var neverEmpty = []string{"Publication.channel", "Member.session", "Position.incarnation", "Error.message", "BlockedResponse.User.user",
	"ChannelsResponse.Channel.channel", "SessionsResponse.Session.session", "SessionsResponse.Session.node",
	"StateResponse.Entry.key", "SubscribeResponse.Refusal.session", "SubscribeResponse.Refusal.channel"}

// schemaOf adds the schemas of m and its nested messages to the given map, and returns a
// reference to the schema of m.
func schemaOf(m protoreflect.MessageDescriptor, request bool, all object) object {
	name := strings.TrimPrefix(strings.TrimPrefix(string(m.FullName()), "hawser.app.v1."), "hawser.client.v1.")
	description := commentOf(m)
	if name == "Sender" && request { // only in a request can the user field be a number
		name, description = "SenderInput", "The client on whose behalf the application publishes."
	}
	if all[name] != nil {
		return reference(name)
	}
	properties, required := object{}, slices.Clone(requiredMembers[m.Name()])
	schema := object{"type": "object", "properties": properties}
	all[name] = schema
	for i := range m.Fields().Len() {
		field := m.Fields().Get(i)
		member := string(field.Name())
		if name == "Publication" && (member == "exclude_session" || member == "from_client") || name == "Member" && member == "unsigned" { // used only between nodes
			continue
		}
		one := fieldSchema(field, request, all)
		if text := commentOf(field); text != "" {
			one["description"] = text
		}
		properties[member] = one
		if member == "data" {
			properties["data_base64"] = object{"type": "string", "contentEncoding": "base64", "description": "The payload as bytes, instead of data."}
		}
		always := field.IsList() || field.Kind() == protoreflect.BoolKind || field.Kind() == protoreflect.Uint32Kind || field.Kind() == protoreflect.Uint64Kind
		if !request && (always || slices.Contains(neverEmpty, name+"."+member)) && !slices.Contains(required, member) {
			required = append(required, member)
		}
	}
	if description != "" {
		schema["description"] = description
	}
	if len(required) > 0 {
		schema["required"] = required
	}
	return reference(name)
}

func fieldSchema(field protoreflect.FieldDescriptor, request bool, all object) object {
	var one object
	switch kind := field.Kind(); {
	case field.IsMap() && request:
		return object{"type": "object", "additionalProperties": reference("TagValue")}
	case field.IsMap():
		return object{"type": "object", "additionalProperties": object{"type": "string"}}
	case field.Name() == "filter":
		return object{"type": "object", "additionalProperties": reference("Condition")}
	case field.Name() == "claims":
		return object{"type": "object", "additionalProperties": true}
	case field.Name() == "user" && request:
		return reference("UserId")
	case kind == protoreflect.MessageKind:
		one = schemaOf(field.Message(), request, all)
	case kind == protoreflect.StringKind:
		one = object{"type": "string"}
	case kind == protoreflect.BoolKind:
		one = object{"type": "boolean"}
	case kind == protoreflect.BytesKind:
		one = object{} // any JSON value
	case kind == protoreflect.Uint64Kind:
		one = object{"type": "integer", "format": "int64", "minimum": 0} // without the format, generators choose 32 bits
	default:
		one = object{"type": "integer", "minimum": 0}
	}
	switch {
	case field.IsList() && request:
		return object{"type": "array", "items": one, "minItems": 1}
	case field.IsList():
		return object{"type": "array", "items": one}
	}
	return one
}

// protocolVersion matches the notes about versions of the client protocol, which do not apply to the API.
var protocolVersion = regexp.MustCompile(` ?Since 1\.\d+\.`)

func commentOf(d protoreflect.Descriptor) string {
	text := strings.Join(strings.Fields(d.ParentFile().SourceLocations().ByDescriptor(d).LeadingComments), " ")
	return protocolVersion.ReplaceAllString(text, "")
}

// TestOpenAPIRequiredMembers compares the document with the server's behavior, using the
// examples from the manual. A request field must be marked as required if and only if the
// server rejects a request without it. A response must contain all required fields.
func TestOpenAPIRequiredMembers(t *testing.T) {
	var parsed struct {
		Components struct {
			Schemas map[string]struct{ Required []string }
		}
	}
	if err := json.Unmarshal(buildDocument(t), &parsed); err != nil {
		t.Fatal(err)
	}
	bearer, key := newKey(t, "demo")
	s, url := serveKeys(t, Config{}, &cluster{}, key)
	s.Reload(Access{Keys: []Key{key}, Rules: []channelrule.Rule{{Pattern: "board", Class: channelrule.State}, {Pattern: ">", Presence: true}}})
	examples, methods := readExamples(t), appService().Methods()
	for i := range methods.Len() {
		m := methods.Get(i)
		method := strings.ToLower(string(m.Name()))
		if examples[method] == nil {
			continue // TestProtocolPage reports missing examples
		}
		call := func(without string) (status int, members object) {
			if err := json.Unmarshal([]byte(examples[method][0]), &members); err != nil {
				t.Fatal(err)
			}
			delete(members, without)
			body, _ := json.Marshal(members)
			status, text := post(t, url+shortPath+method, bearer, string(body))
			if without == "" {
				clear(members)
				if err := json.Unmarshal([]byte(text), &members); err != nil || status != 200 {
					t.Fatalf("%s: got %d %s", method, status, text)
				}
			}
			return status, members
		}
		_, response := call("")
		for _, member := range parsed.Components.Schemas[string(m.Output().Name())].Required {
			if response[member] == nil {
				t.Errorf("%s: the response lacks the required member %s", method, member)
			}
		}
		fields := m.Input().Fields()
		for j := range fields.Len() {
			member := string(fields.Get(j).Name())
			if member == "user" && fields.ByName("session") != nil { // either user or session is required
				continue
			}
			required := slices.Contains(parsed.Components.Schemas[string(m.Input().Name())].Required, member)
			if status, _ := call(member); (status == 400) != required {
				t.Errorf("%s without %s: got %d, but required is %v", method, member, status, required)
			}
		}
	}
}
