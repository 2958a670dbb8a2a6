package codec

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"

	clientv1 "hawser/proto/client/v1"
)

// Invalid maps each command that contains a bad value to its decoding error. Such a command
// has an id but no body. The map is nil if all commands were decoded successfully.
type Invalid map[*clientv1.ClientMessage]error

// DecodeCommands is the server's variant of DecodeClient. If a JSON command contains a
// value of the wrong type, the rest of the frame is still decoded. That command is listed
// in the second result, so that the server can reject it without rejecting the others.
func DecodeCommands(p Protocol, frame []byte) (commands []*clientv1.ClientMessage, invalid Invalid, err error) {
	if p != JSON {
		commands, err = DecodeClient(p, frame)
		return commands, nil, err
	}
	commands, err = decodeJSON(frame, func(raw []byte) (*clientv1.ClientMessage, error) {
		var j jsonClient
		reason := json.Unmarshal(raw, &j)
		if reason == nil {
			return j.proto()
		}
		// An error response requires a valid command id. The server never sends an error
		// response to a "stream" command, because that command shares its id with a running
		// RPC. The client would treat that RPC as failed.
		var head struct {
			ID     uint32          `json:"id"`
			Stream json.RawMessage `json:"stream"`
		}
		if json.Unmarshal(raw, &head) != nil || head.Stream != nil {
			return nil, malformedError("%v", reason)
		}
		m := &clientv1.ClientMessage{Id: head.ID}
		if invalid == nil {
			invalid = make(Invalid)
		}
		invalid[m] = explainValue(reason)
		return m, nil
	})
	return commands, invalid, err
}

// explainValue rewrites an encoding/json error in terms of JSON types instead of Go types.
func explainValue(err error) error {
	if _, ok := errors.AsType[base64.CorruptInputError](err); ok {
		return errors.New("data_base64 must be a base64-encoded string with padding")
	}
	mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err)
	if !ok {
		return err
	}
	want := "an object"
	switch mismatch.Type.Kind() {
	case reflect.String:
		want = "a string"
	case reflect.Bool:
		want = "true or false"
	case reflect.Uint32, reflect.Uint64:
		want = fmt.Sprintf("a non-negative integer of at most %d bits", mismatch.Type.Bits())
	case reflect.Slice, reflect.Uint8:
		want = "a base64-encoded string with padding"
		if mismatch.Type == reflect.TypeFor[jsonOperations]() {
			want = "an array"
		}
	}
	return fmt.Errorf("%s must be %s", strings.Replace(mismatch.Field, ".payload", "", 1), want)
}
