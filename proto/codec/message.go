package codec

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/rawjson"
	"hawser/proto/tags"
)

// This file uses protobuf reflection to convert any hawser message to and from JSON. The
// format differs from protojson as PROTOCOL.md requires. Names are in snake_case, 64-bit
// integers are JSON numbers, and claims are an object. Data is written as JSON, as a string
// or as data_base64.

// AppendMessage appends m as a JSON object. Numbers, booleans and lists are always
// included, except as isOptionalList describes. Empty strings and unset messages are omitted.
func AppendMessage(b []byte, m proto.Message) []byte {
	return appendReflected(b, m.ProtoReflect(), false)
}

// appendReflected appends m as a JSON object. If asBytes is true, publication data is
// always base64-encoded. If a message has a field named "bytes", that field's value
// overrides asBytes within the message.
func appendReflected(b []byte, m protoreflect.Message, asBytes bool) []byte {
	switch known := m.Interface().(type) {
	case *clientv1.Publication:
		return appendPublication(b, known, asBytes)
	case *clientv1.Member:
		return appendMember(b, known)
	case *clientv1.Operation:
		return appendOperation(b, known)
	}
	fields := m.Descriptor().Fields()
	if flag := fields.ByName("bytes"); flag != nil {
		asBytes = m.Get(flag).Bool()
	}
	o := object{b: append(b, '{')}
	for i := range fields.Len() {
		field := fields.Get(i)
		isOptional := field.HasPresence() || isOptionalList(field)
		if isOptional && !m.Has(field) {
			continue
		}
		o.writeField(field, m.Get(field), asBytes)
	}
	return append(o.b, '}')
}

// isOptionalList reports whether a list is omitted when it is empty. These lists were added to a
// released message, and an existing backend may reject unknown fields.
func isOptionalList(field protoreflect.FieldDescriptor) bool {
	switch field.FullName() {
	case "hawser.app.v1.ConnectHook.subprotocols", "hawser.app.v1.ConnectHook.client_headers",
		"hawser.app.v1.ConnectDecision.replies":
		return true
	}
	return false
}

func (o *object) writeField(field protoreflect.FieldDescriptor, value protoreflect.Value, asBytes bool) {
	name := string(field.Name())
	switch {
	case field.IsMap(): // all maps in the schema have string keys and values
		all := make(map[string]string, value.Map().Len())
		value.Map().Range(func(k protoreflect.MapKey, v protoreflect.Value) bool {
			all[k.String()] = v.String()
			return true
		})
		o.writeTags(name, all)
	case isFilter(field):
		conditions := make([]*clientv1.Condition, value.List().Len())
		for i := range conditions {
			conditions[i], _ = value.List().Get(i).Message().Interface().(*clientv1.Condition)
		}
		o.writeFilter(name, conditions)
	case field.IsList():
		o.writeName(name)
		o.b = append(o.b, '[')
		for i := range value.List().Len() {
			if i > 0 {
				o.b = append(o.b, ',')
			}
			o.b = appendValue(o.b, field, value.List().Get(i), asBytes)
		}
		o.b = append(o.b, ']')
	case name == "binary" && field.Kind() == protoreflect.BytesKind:
		o.writeName(name)
		o.b = append(base64.StdEncoding.AppendEncode(append(o.b, '"'), value.Bytes()), '"')
	case name == "text" && field.HasPresence(): // an empty text message is still a message
		o.writeName(name)
		o.b = appendValue(o.b, field, value, asBytes)
	case field.Kind() == protoreflect.StringKind:
		o.writeText(name, value.String())
	case field.Kind() == protoreflect.BytesKind && isClaims(name):
		o.writeClaims(name, value.Bytes())
	case field.Kind() == protoreflect.BytesKind:
		o.writeData(value.Bytes())
	default:
		o.writeName(name)
		o.b = appendValue(o.b, field, value, asBytes)
	}
}

func appendValue(b []byte, field protoreflect.FieldDescriptor, value protoreflect.Value, asBytes bool) []byte {
	switch field.Kind() {
	case protoreflect.MessageKind:
		return appendReflected(b, value.Message(), asBytes)
	case protoreflect.StringKind:
		return appendString(b, value.String())
	case protoreflect.BoolKind:
		return strconv.AppendBool(b, value.Bool())
	}
	return strconv.AppendUint(b, value.Uint(), 10) // all remaining field kinds in the schema are unsigned integers
}

// UnmarshalMessage decodes a JSON object into m, which must be empty. It returns an
// *UnknownError for an unknown member. Setting two members of a oneof is also an error. The
// result does not reference raw.
//
// The decoder tolerates common variations. It skips a byte order mark and treats null as
// absent, except in data. It accepts an empty array in place of an empty object, because
// PHP encodes both as []. A user id or idempotency key may be an integer. An integer may
// have a zero fraction, as in 1000.0.
func UnmarshalMessage(raw []byte, m proto.Message) error {
	raw = bytes.TrimPrefix(raw, []byte("\uFEFF"))
	if !utf8.Valid(raw) {
		return malformedError("JSON is not valid UTF-8")
	}
	if !rawjson.Valid(raw) {
		syntax := new(json.SyntaxError)
		errors.As(json.Unmarshal(raw, new(json.RawMessage)), &syntax) // Valid does not return the error
		return malformedError("invalid JSON: %v, at byte %d", syntax, syntax.Offset)
	}
	return readMessage(rawjson.Trim(raw), m.ProtoReflect(), "")
}

// readMessage decodes a JSON object into m. The input must be valid JSON. The path argument
// is the prefix for member names in error messages, and is either empty or ends with a dot.
func readMessage(raw []byte, m protoreflect.Message, path string) error {
	if isEmptyArray(raw) {
		return nil
	}
	if raw[0] != '{' {
		return badValue(strings.TrimSuffix(path, "."), "an object")
	}
	fields := m.Descriptor().Fields()
	var (
		// Raw JSON values by field index; if a member is repeated, its last value is used.
		values  = make([][]byte, fields.Len())
		encoded []byte // the value of data_base64
		unknown []string
	)
	for quoted, value := range rawjson.Elements(raw) {
		name := rawjson.Unquote(quoted)
		if field := fields.ByName(protoreflect.Name(name)); field != nil {
			values[field.Index()] = value
		} else if name == "data_base64" && fields.ByName("data") != nil {
			encoded = value
		} else {
			unknown = append(unknown, name)
		}
	}
	for i, value := range values {
		field := fields.Get(i)
		name := string(field.Name())
		if name == "data" && encoded != nil {
			name, value = "data_base64", encoded // data_base64 takes precedence over data
		}
		isIgnoredNull := string(value) == "null" && name != "data"
		if value == nil || isIgnoredNull {
			continue
		}
		if one := field.ContainingOneof(); one != nil && m.WhichOneof(one) != nil {
			return malformedError("\"%s%s\" and \"%s%s\" cannot be used together",
				path, m.WhichOneof(one).Name(), path, name)
		}
		if err := readField(value, m, field, name, path+name); err != nil {
			return err
		}
	}
	if len(unknown) > 0 {
		return unknownMember(slices.Min(unknown), fields, path)
	}
	return nil
}

// UnknownError reports a JSON member that is not a field of the message.
type UnknownError struct {
	Path  string   // full path of the member, such as a.b[0].name
	Name  string   // last element of Path
	Known []string // names of the valid fields
}

// Error returns a message that includes the member's path.
func (e *UnknownError) Error() string {
	return fmt.Sprintf("%v: %s: unknown field", ErrMalformed, names.Clip(e.Path))
}

// Unwrap returns ErrMalformed.
func (e *UnknownError) Unwrap() error { return ErrMalformed }

func unknownMember(name string, fields protoreflect.FieldDescriptors, path string) error {
	e := &UnknownError{Path: path + name, Name: name}
	for i := range fields.Len() {
		e.Known = append(e.Known, string(fields.Get(i).Name()))
	}
	return e
}

// readField decodes the raw value of the named JSON member into the given field of m. The
// path argument is used in error messages.
func readField(raw []byte, m protoreflect.Message, field protoreflect.FieldDescriptor, name, path string) error {
	if field.IsMap() {
		return readTexts(raw, m.Mutable(field).Map(), path)
	}
	if isFilter(field) && raw[0] == '{' {
		return readFilter(raw, m.Mutable(field).List(), path)
	}
	if !field.IsList() {
		value, err := readValue(raw, m.NewField(field), name, path)
		if err == nil {
			m.Set(field, value)
		}
		return err
	}
	if raw[0] != '[' {
		return badValue(path, "an array")
	}
	list := m.Mutable(field).List()
	for _, item := range rawjson.Elements(raw) {
		value, err := readValue(item, list.NewElement(), name, path+"["+strconv.Itoa(list.Len())+"]")
		if err != nil {
			return err
		}
		list.Append(value)
	}
	return nil
}

// readTexts decodes a JSON object of tags into a protobuf map.
func readTexts(raw []byte, all protoreflect.Map, path string) error {
	decoded, err := tags.Decode(raw)
	if err != nil {
		return malformedError("%s: %v", path, err)
	}
	for name, text := range decoded {
		all.Set(protoreflect.ValueOfString(name).MapKey(), protoreflect.ValueOfString(text))
	}
	return nil
}

// isFilter reports whether a protobuf field holds a subscription filter, which is a list of
// conditions.
func isFilter(field protoreflect.FieldDescriptor) bool {
	return field.IsList() && field.Message() == (*clientv1.Condition)(nil).ProtoReflect().Descriptor()
}

// readFilter decodes a filter in the JSON form of the client protocol.
func readFilter(raw []byte, list protoreflect.List, path string) error {
	conditions, err := DecodeFilter(raw)
	if err != nil {
		return malformedError("%s: %v", path, err)
	}
	for _, c := range conditions {
		list.Append(protoreflect.ValueOfMessage(c.ProtoReflect()))
	}
	return nil
}

// idFields lists the string fields that also accept an integer, because applications often
// store database row ids in these fields. The "after" field is included because it contains
// a user id in requests that list blocked users.
var idFields = []string{"user", "after", "idempotency_key"}

// integerText returns the integer part of a JSON number such as 17 or 17.0. It returns ""
// if raw is not a whole number or has an exponent.
func integerText(raw []byte) string {
	whole, fraction, _ := strings.Cut(string(raw), ".")
	if strings.Trim(whole, "-0123456789") != "" || strings.Trim(fraction, "0") != "" {
		return ""
	}
	return whole
}

// readValue decodes a value of the same type as the "zero" argument.
func readValue(raw []byte, zero protoreflect.Value, name, path string) (protoreflect.Value, error) {
	want := ""
	switch zero.Interface().(type) {
	case protoreflect.Message:
		return zero, readMessage(raw, zero.Message(), path+".")
	case []byte:
		data, err := readBytes(raw, name, path)
		return protoreflect.ValueOfBytes(data), err
	case string:
		if raw[0] == '"' {
			return protoreflect.ValueOfString(rawjson.Unquote(raw)), nil
		}
		if text := integerText(raw); text != "" && slices.Contains(idFields, name) {
			return protoreflect.ValueOfString(text), nil
		}
		want = "a string"
	case bool:
		if raw[0] == 't' || raw[0] == 'f' {
			return protoreflect.ValueOfBool(raw[0] == 't'), nil
		}
		want = "true or false"
	case uint32:
		if number, err := strconv.ParseUint(integerText(raw), 10, 32); err == nil {
			return protoreflect.ValueOfUint32(uint32(number)), nil
		}
		want = "an integer between 0 and 4294967295"
	default:
		if number, err := strconv.ParseUint(integerText(raw), 10, 64); err == nil {
			return protoreflect.ValueOfUint64(number), nil
		}
		want = "a non-negative integer"
	}
	return zero, badValue(path, want)
}

// isClaims reports whether the protobuf bytes field with the given name holds claims rather
// than application data.
func isClaims(name string) bool { return name == "claims" || name == "app_claims" }

// readBytes decodes the value of a JSON member that holds application data ("data" or
// "data_base64") or claims.
func readBytes(raw []byte, name, path string) ([]byte, error) {
	switch {
	case isClaims(name) && isEmptyArray(raw):
		return []byte("{}"), nil
	case isClaims(name) && !IsObject(raw):
		return nil, badValue(path, "an object")
	case name != "data_base64" && name != "binary":
		return bytes.Clone(raw), nil
	}
	var data []byte
	if json.Unmarshal(raw, &data) != nil {
		return nil, badValue(path, "a padded base64 string (RFC 4648 §4)")
	}
	return data, nil
}

// isEmptyArray reports whether raw, which must be valid JSON, is an empty array.
func isEmptyArray(raw []byte) bool {
	return raw[0] == '[' && len(bytes.TrimSpace(raw[1:len(raw)-1])) == 0
}

// badValue returns an error that states the expected type. The error omits the actual
// value, which may be long or secret.
func badValue(path, want string) error {
	if path == "" {
		return malformedError("expected %s", want)
	}
	return malformedError("%s: must be %s", path, want)
}
