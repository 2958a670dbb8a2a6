package hooks

import (
	"bytes"
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	appv1 "hawser/proto/app/v1"
	clientv1 "hawser/proto/client/v1"
	"hawser/proto/codec"
	"hawser/proto/names"
)

// maxResponseBytes is the maximum size of a response. It is large enough for the base64
// encoding of the largest publication that NATS accepts by default.
const maxResponseBytes = 2 << 20

// decision is one of the response messages of hooks.proto.
type decision interface {
	proto.Message
	GetError() *clientv1.Error
}

func newDecision(hook string) decision {
	switch hook {
	case "subscribe":
		return new(appv1.SubscribeDecision)
	case "publish":
		return new(appv1.PublishDecision)
	case "rpc":
		return new(appv1.RpcAnswer)
	case "message":
		return new(appv1.MessageAnswer)
	}
	return new(appv1.ConnectDecision)
}

func newDenial(hook string, e *clientv1.Error) decision {
	switch hook {
	case "subscribe":
		return &appv1.SubscribeDecision{Error: e}
	case "publish":
		return &appv1.PublishDecision{Error: e}
	case "rpc":
		return &appv1.RpcAnswer{Error: e}
	case "message":
		return &appv1.MessageAnswer{Error: e}
	}
	return &appv1.ConnectDecision{Error: e}
}

// result is the outcome of a hook request. It holds the backend's decision, a failure, or
// both. For example, a 500 response with an error object produces both: the request is
// denied, and the failure is reported to the operator.
type result struct {
	decision decision
	failure  *Failure
	// hint explains a denial that appears to come from the web framework and not from the
	// hook handler.
	hint string
}

// hasBackendResponded reports whether the result shows that the backend is running.
func (r result) hasBackendResponded() bool { return r.failure == nil || r.failure.Reason == Invalid }

// trimBody removes white space and a byte order mark.
func trimBody(body []byte) []byte {
	return bytes.TrimSpace(bytes.TrimPrefix(bytes.TrimSpace(body), []byte("\uFEFF")))
}

// readSuccess interprets the trimmed body of a response that has a success status.
func readSuccess(hook string, body []byte) result {
	switch string(body) {
	case "", "null":
		return result{decision: newDecision(hook)}
	case "false":
		return result{decision: newDenial(hook, new(clientv1.Error))}
	}
	if name, found := findDuplicateMember(body); found {
		return result{failure: failInvalid(fmt.Errorf("duplicate field %q", names.Clip(name)))}
	}
	d, err := decode(hook, body)
	if err == nil {
		return result{decision: d}
	}
	members := readMembers(body)
	if e := readError(members["error"]); e != nil {
		return result{decision: newDenial(hook, e)}
	}
	if e := readDisconnect(members["disconnect"]); e != nil {
		return result{decision: newDenial(hook, e)}
	}
	approved := false
	for name, value := range members {
		switch isVerdict, approves := readVerdict(name, value); {
		case isVerdict && !approves:
			return result{decision: newDenial(hook, new(clientv1.Error))}
		case isVerdict:
			delete(members, name)
			approved = true
		}
	}
	if approved {
		d, err = decode(hook, joinMembers(members))
	}
	if err != nil {
		return result{failure: failInvalid(explainVerdict(members, err))}
	}
	return result{decision: d}
}

// decode parses a hook response strictly. An unknown field is an error, because it may be a
// misspelling of a field such as "error" or "expires_ms".
func decode(hook string, body []byte) (decision, error) {
	d := newDecision(hook)
	if err := codec.UnmarshalMessage(body, d); err != nil {
		if unknown, ok := errors.AsType[*codec.UnknownError](err); ok {
			return nil, errors.New(unknown.Error() + " (valid fields: " + strings.Join(unknown.Known, ", ") + ")")
		}
		return nil, err
	}
	if publish, ok := d.(*appv1.PublishDecision); ok && string(publish.Data) == "null" {
		publish.Data = nil // many frameworks encode an absent field as null
	}
	return d, nil
}

var booleanVerdicts = []string{"ok", "success", "allow", "allowed", "authorized"}

// readVerdict recognizes fields such as "ok":true, which backends commonly use to report
// success or failure. These fields are not part of the schema.
func readVerdict(name string, value json.RawMessage) (isVerdict, approves bool) {
	switch {
	case slices.Contains(booleanVerdicts, name):
		return string(value) == "true" || string(value) == "false", string(value) == "true"
	case name == "status":
		return string(value) == `"ok"` || string(value) == `"success"`, true
	}
	return false, false
}

// explainVerdict replaces err with a more specific error if a field such as "ok" or
// "status" has an invalid value.
func explainVerdict(members map[string]json.RawMessage, err error) error {
	for _, name := range slices.Sorted(maps.Keys(members)) {
		if slices.Contains(booleanVerdicts, name) {
			return fmt.Errorf("the %q field must be true or false, without quotes", name)
		}
	}
	if members["status"] != nil {
		return errors.New("the \"status\" field must be \"ok\" or \"success\"; to deny the request, use the \"error\" field")
	}
	return err
}

// findDuplicateMember returns a field name that appears twice in a JSON object. Decoders
// use the last value, which could turn a denial into an approval. Names are compared as
// loosely as the decoder compares them, so expires_ms and expiresMs are treated as the same
// name.
func findDuplicateMember(body []byte) (name string, found bool) {
	d := json.NewDecoder(bytes.NewReader(body))
	if first, _ := d.Token(); first != json.Delim('{') {
		return "", false
	}
	seen := make(map[string]bool)
	for d.More() {
		token, err := d.Token()
		if err != nil || d.Decode(new(json.RawMessage)) != nil {
			break // the caller rejects invalid JSON
		}
		name, _ = token.(string)
		key := strings.ToLower(strings.ReplaceAll(name, "_", ""))
		if seen[key] {
			return name, true
		}
		seen[key] = true
	}
	return "", false
}

// readMembers returns the fields of a JSON object, or nil if body is not an object.
func readMembers(body []byte) map[string]json.RawMessage {
	var members map[string]json.RawMessage
	if json.Unmarshal(body, &members) != nil {
		return nil
	}
	return members
}

// joinMembers is the inverse of readMembers. Unlike json.Marshal, it copies the values
// verbatim.
func joinMembers(members map[string]json.RawMessage) []byte {
	object := []byte("{")
	for name, value := range members {
		if len(object) > 1 {
			object = append(object, ',')
		}
		quoted, _ := json.Marshal(name) // cannot fail for a string
		object = append(append(append(object, quoted...), ':'), value...)
	}
	return append(object, '}')
}

// readError parses the value of the "error" field. It is lenient, because misreading a
// denial cannot grant access. It returns nil unless the value is an object, a non-empty
// string, or true.
func readError(value json.RawMessage) *clientv1.Error {
	e := new(clientv1.Error)
	if members := readMembers(value); members != nil {
		// A field with the wrong type keeps its zero value.
		_ = json.Unmarshal(members["code"], &e.Code)
		_ = json.Unmarshal(members["message"], &e.Message)
		_ = json.Unmarshal(members["temporary"], &e.Temporary)
		return e
	}
	if string(value) == "true" || json.Unmarshal(value, &e.Message) == nil && e.Message != "" {
		return e
	}
	return nil
}

// readDisconnect parses the "disconnect" field, with which a handler for Centrifugo's proxies
// rejects a client. It returns nil unless the value is an object. The denial is temporary if a
// Centrifugo client would reconnect after the close code.
func readDisconnect(value json.RawMessage) *clientv1.Error {
	members := readMembers(value)
	if members == nil {
		return nil
	}
	e, code := &clientv1.Error{Code: http.StatusForbidden}, 0
	// A field with the wrong type keeps its zero value.
	_ = json.Unmarshal(members["code"], &code)
	_ = json.Unmarshal(members["reason"], &e.Message)
	if code >= 3000 && code < 3500 || code >= 4000 && code < 4500 {
		e.Code, e.Temporary = http.StatusServiceUnavailable, true
	}
	return e
}

// denyWithStatus returns a denial for a response with an error status. The status is used
// as the error code if e does not specify a code.
func denyWithStatus(hook string, e *clientv1.Error, status int) decision {
	e.Code = cmp.Or(e.Code, uint32(status))
	if e.Code == http.StatusTooManyRequests || e.Code == http.StatusRequestTimeout || e.Code/100 == 5 {
		e.Temporary = true // otherwise a client whose connection is denied would stop retrying
	}
	return newDenial(hook, e)
}

// isUnavailable reports whether an HTTP status indicates that the backend is unavailable.
func isUnavailable(status int) bool {
	return status == http.StatusBadGateway || status == http.StatusServiceUnavailable || status == http.StatusGatewayTimeout
}
