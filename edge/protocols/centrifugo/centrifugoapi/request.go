package centrifugoapi

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"

	"hawser/edge/backend/api"
	"hawser/proto/names"
)

var errTooManyCommands = api.NewError(400, fmt.Sprintf("the request has more than %d commands", maxItems))

// malformed returns the error for a request that cannot be decoded.
func malformed(err error) error {
	if e, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && e.Field != "" {
		return api.NewError(400,
			fmt.Sprintf("malformed request: the field %q has the wrong type or is out of range", names.Clip(e.Field)))
	} else if ok {
		return api.NewError(400, "malformed request: expected a JSON object")
	}
	return api.NewError(400, "malformed request: "+err.Error())
}

// reply is the response to a command, or to one channel of a broadcast.
type reply struct {
	ID     uint32        `json:"id,omitempty"`
	Error  *commandError `json:"error,omitempty"`
	Result any           `json:"result,omitempty"`
}

// serveCommand serves a request to /api/METHOD.
func (x *execution) serveCommand(w http.ResponseWriter, name string, transportErrors bool) error {
	c := newCommand(name)
	if err := json.Unmarshal(x.call.Body, c); err != nil {
		return malformed(err)
	}
	outcomes, err := x.runAll([]command{c})
	if err != nil {
		return err
	}
	result, err := outcomes[0]()
	if err == nil {
		writeJSON(w, http.StatusOK, reply{Result: result})
		return nil
	}
	x.call.RecordFailure(err)
	if e := translateError(err); transportErrors {
		writeJSON(w, e.kind.transport, e)
	} else {
		writeJSON(w, http.StatusOK, reply{Error: e})
	}
	return nil
}

// serveBatch serves a request to /api/batch. It runs no command unless all of them can be decoded.
// The "parallel" option is ignored, because it only permits a different order.
func (x *execution) serveBatch(w http.ResponseWriter) error {
	var batch struct {
		Commands []json.RawMessage `json:"commands"`
	}
	if err := json.Unmarshal(x.call.Body, &batch); err != nil {
		return malformed(err)
	}
	if len(batch.Commands) > maxItems {
		return errTooManyCommands
	}
	methods, commands := make([]string, len(batch.Commands)), make([]command, len(batch.Commands))
	for i, raw := range batch.Commands {
		var err error
		if methods[i], commands[i], err = decodeBatchCommand(raw); err != nil {
			return malformed(err)
		}
	}
	outcomes, err := x.runAll(commands)
	if err != nil {
		return err
	}
	var response struct {
		Replies []map[string]any `json:"replies,omitempty"`
	}
	for i, wait := range outcomes {
		if r := x.itemReply(wait); r.Error != nil {
			response.Replies = append(response.Replies, map[string]any{"error": r.Error})
		} else {
			response.Replies = append(response.Replies, map[string]any{methods[i]: r.Result})
		}
	}
	writeJSON(w, http.StatusOK, response)
	return nil
}

// decodeBatchCommand decodes an object in which one field is named after the method.
func decodeBatchCommand(raw []byte) (method string, c command, err error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(raw, &fields); err != nil {
		return "", nil, err
	}
	for name, params := range fields {
		found := newCommand(name)
		if found == nil || isAbsent(params) {
			continue
		}
		if c != nil {
			return "", invalidCommand{badRequest.errorf("a command must have exactly one method")}, nil
		}
		method, c = name, found
	}
	if c == nil {
		return "", invalidCommand{notFound.errorf("the command has no known method")}, nil
	}
	return method, c, json.Unmarshal(fields[method], c)
}

// numberedMethods lists the methods by the numbers that a request to /api may use instead of names.
var numberedMethods = []string{"publish", "broadcast", "unsubscribe", "disconnect", "presence", "presence_stats",
	"history", "history_remove", "channels", "info", "rpc", "subscribe", "refresh"}

// serveSequence serves a request to /api, whose body is a sequence of JSON objects. The response
// has one line for each command.
func (x *execution) serveSequence(w http.ResponseWriter) error {
	var ids []uint32
	var commands []command
	for decoder := json.NewDecoder(bytes.NewReader(x.call.Body)); ; {
		var envelope struct {
			ID     uint32          `json:"id"`
			Method any             `json:"method"`
			Params json.RawMessage `json:"params"`
		}
		if err := decoder.Decode(&envelope); err == io.EOF && len(commands) > 0 {
			break
		} else if err != nil {
			return malformed(err)
		}
		c := newCommand(methodName(envelope.Method))
		switch {
		case c == nil:
			return api.NewError(400, fmt.Sprintf("command %d has an unknown method", len(commands)+1))
		case len(commands) == maxItems:
			return errTooManyCommands
		case envelope.Params == nil || string(envelope.Params) == "[]": // PHP encodes an empty object in this way
		default:
			if err := json.Unmarshal(envelope.Params, c); err != nil {
				c = invalidCommand{malformed(err)}
			}
		}
		ids, commands = append(ids, envelope.ID), append(commands, c)
	}
	outcomes, err := x.runAll(commands)
	if err != nil {
		return err
	}
	replies := make([]any, len(commands))
	for i, wait := range outcomes {
		r := x.itemReply(wait)
		r.ID = ids[i]
		replies[i] = r
	}
	writeJSON(w, http.StatusOK, replies...)
	return nil
}

// methodName returns the name for the "method" field of a command, or "" if it is invalid.
func methodName(field any) string {
	switch v := field.(type) {
	case nil:
		return numberedMethods[0]
	case string:
		return v
	case float64:
		if v >= 0 && v < float64(len(numberedMethods)) && v == float64(int(v)) {
			return numberedMethods[int(v)]
		}
	}
	return ""
}

// isAbsent reports whether a JSON field was omitted or is null.
func isAbsent(field json.RawMessage) bool { return len(field) == 0 || string(field) == "null" }

// writeJSON writes the values on separate lines, without a final newline.
func writeJSON(w http.ResponseWriter, status int, values ...any) {
	var body bytes.Buffer
	encoder := json.NewEncoder(&body)
	encoder.SetEscapeHTML(false)
	for _, v := range values {
		_ = encoder.Encode(v) // cannot fail, because all raw JSON in a result has been validated
	}
	w.Header().Set("Content-Type", "application/json")
	w.WriteHeader(status)
	_, _ = w.Write(bytes.TrimSuffix(body.Bytes(), []byte("\n"))) // fails if the caller has disconnected
}
