package route

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"
	"google.golang.org/protobuf/types/known/anypb"
)

const (
	typePrefix = "type.googleapis.com/"
	anyName    = "google.protobuf.Any"
)

// dataError reports that a client's data is not a valid request message for the method.
type dataError struct{ error }

func badData(format string, args ...any) error { return dataError{fmt.Errorf(format, args...)} }

// encode converts a client's data to the protobuf request message of method m. The data is
// either JSON or an Any that contains the request type. The "packed" result is true if the
// data was a binary Any. The response must then also be packed in an Any.
func (s *schema) encode(data []byte, m protoreflect.MethodDescriptor) (message []byte, packed bool, err error) {
	in := m.Input()
	switch {
	case len(data) == 0:
		return nil, false, nil
	case !json.Valid(data):
		var holder anypb.Any
		if err := proto.Unmarshal(data, &holder); err != nil || holder.TypeUrl == "" {
			return nil, false, badData("the data is neither JSON nor a google.protobuf.Any")
		}
		return holder.Value, true, checkType(holder.TypeUrl, in)
	case in.FullName() != anyName && isAny(data):
		var holder anypb.Any
		if err := (protojson.UnmarshalOptions{Resolver: s.types}).Unmarshal(data, &holder); err != nil {
			return nil, false, badData("%s", cleanText(err))
		}
		return holder.Value, false, checkType(holder.TypeUrl, in)
	}
	read := dynamicpb.NewMessage(in)
	if err := (protojson.UnmarshalOptions{Resolver: s.types}).Unmarshal(data, read); err != nil {
		return nil, false, badData("%s: %s", in.FullName(), cleanText(err))
	}
	message, err = proto.Marshal(read)
	return message, false, err
}

// isAny reports whether data is a JSON object with an "@type" field. data must be valid
// JSON.
func isAny(data []byte) bool {
	if !bytes.Contains(data, []byte(`"@type"`)) {
		return false
	}
	var o map[string]json.RawMessage
	return json.Unmarshal(data, &o) == nil && o["@type"] != nil
}

// checkType returns an error if the type URL of an Any does not match the method's request
// type.
func checkType(url string, want protoreflect.MessageDescriptor) error {
	if name := url[strings.LastIndexByte(url, '/')+1:]; name != string(want.FullName()) {
		return badData("the method expects a message of type %s, not %.200q", want.FullName(), name)
	}
	return nil
}

// decode converts a response to JSON or packs it in an Any. The JSON includes fields with
// zero values, because a client without the schema cannot infer the value of an omitted
// field.
func (s *schema) decode(message []byte, m protoreflect.MethodDescriptor, packed bool) ([]byte, error) {
	if packed {
		return proto.Marshal(&anypb.Any{TypeUrl: typePrefix + string(m.Output().FullName()), Value: message})
	}
	read := dynamicpb.NewMessage(m.Output())
	if err := (proto.UnmarshalOptions{Resolver: s.types}).Unmarshal(message, read); err != nil {
		return nil, errors.New("the service's response is not a valid " + string(m.Output().FullName()))
	}
	text, err := protojson.MarshalOptions{Resolver: s.types, EmitDefaultValues: true}.Marshal(read)
	if err != nil {
		return nil, fmt.Errorf("cannot convert the service's response to JSON: %s", cleanText(err))
	}
	b := bytes.NewBuffer(make([]byte, 0, len(text)))
	if err := json.Compact(b, text); err != nil { // protojson inserts whitespace unpredictably
		return nil, err
	}
	return b.Bytes(), nil
}

// cleanText returns the message of a protojson error without its prefix. The space
// character in that prefix varies between builds.
func cleanText(err error) string {
	_, text, found := strings.Cut(strings.ReplaceAll(err.Error(), "\u00a0", " "), "proto: ")
	if !found {
		return err.Error()
	}
	return text
}
