package api

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"

	"connectrpc.com/connect"
	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// encoding identifies a serialization format for API messages.
type encoding int

const (
	plainJSON    encoding = iota // hawser's JSON format: snake_case names, and data is any JSON value
	protobufJSON                 // the protobuf JSON mapping: lowerCamelCase names, and data is base64
	protobuf
)

const (
	jsonType  = "application/json"
	protoType = "application/proto"
)

// normalizeContentType rewrites the Content-Type of r to the exact spelling that package
// connect expects. Media type parameters are ignored, because JSON is always UTF-8 (RFC
// 8259 §8.1). If the type is not supported, normalizeContentType returns an error and
// changes the type to JSON, so that the error response is sent as JSON.
func normalizeContentType(r *http.Request, streaming bool) error {
	if given := r.Header["Content-Type"]; !streaming && len(given) == 1 && given[0] == jsonType {
		return nil
	}
	kind := r.Header.Get("Content-Type")
	if i := strings.IndexAny(kind, ";,"); i >= 0 { // the JavaScript fetch API joins repeated headers with commas
		kind = kind[:i]
	}
	kind = strings.ToLower(strings.TrimSpace(kind))
	normal := supportedType(kind, streaming)
	r.Header.Set("Content-Type", cmp.Or(normal, jsonType))
	switch {
	case normal != "":
		return nil
	case streaming:
		return newError(415, fmt.Sprintf(
			"Content-Type %q is not supported for a streaming method; use application/grpc", names.Clip(kind)))
	}
	return newError(415, fmt.Sprintf("Content-Type %q is not supported; send JSON with Content-Type: application/json",
		names.Clip(kind)))
}

// supportedType returns the canonical name of a media type, or "" if it is not supported.
func supportedType(kind string, streaming bool) string {
	protocol, format, _ := strings.Cut(kind, "+")
	isKnownFormat := format == "proto" || format == "json"
	switch protocol {
	case "application/grpc", "application/grpc-web":
		if isKnownFormat || kind == protocol {
			return kind
		}
		return ""
	case "application/connect":
		if streaming && isKnownFormat {
			return kind
		}
		return ""
	}
	switch {
	case streaming:
		return ""
	case kind == jsonType, kind == "text/json", format == "json":
		return jsonType
	case kind == "", kind == "text/plain", kind == "application/x-www-form-urlencoded":
		// The JavaScript fetch API and curl -d send these content types by default.
		return jsonType
	case kind == protoType, kind == "application/protobuf", kind == "application/x-protobuf":
		return protoType
	}
	return ""
}

// isRPCClient reports whether r comes from a gRPC, gRPC-Web or Connect client. Connect
// clients send the Connect-Protocol-Version header with every POST.
func isRPCClient(r *http.Request) bool {
	return r.Header.Get("Content-Type") != jsonType || r.Header.Get("Connect-Protocol-Version") != ""
}

// encodingsOf returns the possible encodings of r's body, most likely first. The gRPC
// service path accepts both JSON formats, as the manual documents.
func encodingsOf(r *http.Request) []encoding {
	switch {
	case !strings.HasSuffix(r.Header.Get("Content-Type"), "json"):
		return []encoding{protobuf}
	case strings.HasPrefix(r.URL.Path, shortPath):
		return []encoding{plainJSON}
	case isRPCClient(r):
		return []encoding{protobufJSON, plainJSON}
	}
	return []encoding{plainJSON, protobufJSON}
}

// decodeRequest decodes raw into q by trying each encoding in turn, and returns the first
// encoding that succeeds. If every encoding fails, it returns the error from the first
// attempt.
func decodeRequest(raw []byte, q proto.Message, encodings []encoding) (encoding, error) {
	err := encodings[0].unmarshal(raw, q)
	if err == nil {
		return encodings[0], nil
	}
	for _, e := range encodings[1:] {
		proto.Reset(q)
		if err := e.unmarshal(raw, q); err != nil {
			continue
		}
		// A Connect client sends the data field as a base64 string, which must not be
		// published as literal text.
		if e != plainJSON || !hasStringData(q) {
			return e, nil
		}
	}
	return encodings[0], err
}

// hasStringData reports whether the data field of a request, or of any command in a batch,
// is a JSON string.
func hasStringData(q proto.Message) bool {
	switch q := q.(type) {
	case *appv1.BatchRequest:
		return slices.ContainsFunc(q.GetCommands(), func(c *appv1.BatchRequest_Command) bool {
			return hasStringData(requestOf(c))
		})
	case interface{ GetData() []byte }:
		return bytes.HasPrefix(q.GetData(), []byte(`"`))
	}
	return false
}

// unmarshal decodes raw into the empty message m. An empty body leaves all fields unset. In
// JSON, an unknown field is an error. The status of the returned error is 400.
func (e encoding) unmarshal(raw []byte, m proto.Message) error {
	var err error
	switch {
	case len(raw) == 0:
	case e == protobuf:
		err = proto.Unmarshal(raw, m)
	case e == protobufJSON:
		err = protojson.Unmarshal(bytes.TrimPrefix(raw, []byte("\uFEFF")), m)
	case decodePublications(raw, m):
	default:
		err = codec.UnmarshalMessage(raw, m)
	}
	if err == nil {
		return nil
	}
	const maxTextBytes = 400 // limits the error text, because protojson quotes an invalid value in full
	text := strings.TrimPrefix(err.Error(), codec.ErrMalformed.Error()+": ")
	if len(text) > maxTextBytes {
		text = text[:maxTextBytes] + "…"
	}
	var unknown *codec.UnknownError
	if errors.As(err, &unknown) {
		text += cmp.Or(didYouMean(names.Clip(unknown.Name), unknown.Known),
			"; the valid fields are "+strings.Join(unknown.Known, ", "))
	}
	return newError(400, text)
}

func (e encoding) appendMessage(b []byte, m proto.Message) ([]byte, error) {
	switch e {
	case protobuf:
		return proto.MarshalOptions{}.MarshalAppend(b, m)
	case protobufJSON:
		return protojson.MarshalOptions{}.MarshalAppend(b, m)
	}
	switch m := m.(type) {
	case *appv1.BatchResponse:
		return appendBatchResponse(b, m), nil
	case *appv1.PublishResponse:
		return appendPublishResponse(b, m), nil
	}
	return codec.AppendMessage(b, m), nil
}

// payload is the request and response type that is passed to package connect. A
// connect.Codec cannot vary by request, so the handler itself decodes the request and
// chooses the encoding of the response.
type payload struct {
	raw []byte // the undecoded body; set only for a request

	message  proto.Message // the message to encode; set only for a response
	encoding encoding
}

// payloadCodec is the connect.Codec for payload values. The string is the codec's
// registered name.
type payloadCodec string

var _ connect.Codec = payloadCodec("")

// Name implements connect.Codec.
func (c payloadCodec) Name() string { return string(c) }

// Marshal implements connect.Codec.
func (c payloadCodec) Marshal(m any) ([]byte, error) { return c.MarshalAppend(nil, m) }

// MarshalAppend appends the encoding of m to b, which lets package connect reuse its
// buffers.
func (payloadCodec) MarshalAppend(b []byte, m any) ([]byte, error) {
	if p, ok := m.(*payload); ok {
		return p.encoding.appendMessage(b, p.message)
	}
	return protobuf.appendMessage(b, m.(proto.Message)) // the status details of a gRPC error
}

// Unmarshal implements connect.Codec. It copies raw, because package connect reuses the
// buffer.
func (payloadCodec) Unmarshal(raw []byte, m any) error {
	m.(*payload).raw = bytes.Clone(raw)
	return nil
}
