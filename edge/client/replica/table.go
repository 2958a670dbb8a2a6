package replica

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strings"

	clientv1 "hawser/proto/client/v1"

	"hawser/proto/support/mergepatch"
)

// Entry is the value of a key and its attributes.
type Entry struct {
	// Value is JSON if Status is empty. Otherwise it is the plain text of a stream, so that an
	// append takes time in proportion to the new text only.
	Value   string
	Status  string // "streaming", "done" or "cancelled"; empty unless the key is a stream
	Session string // the owner of an ephemeral key
	User    string // the user of that session
	Failed  bool   // the stream is cancelled because its writer failed
	Version uint64 // the seq at which the key last changed
}

// JSON returns the value as JSON.
func (e Entry) JSON() []byte {
	if e.Status == "" {
		return []byte(e.Value)
	}
	var quoted strings.Builder
	encoder := json.NewEncoder(&quoted)
	encoder.SetEscapeHTML(false)
	_ = encoder.Encode(e.Value) // encoding a string into memory cannot fail
	return []byte(strings.TrimSuffix(quoted.String(), "\n"))
}

// table holds the entries of a replica. The zero value is empty.
type table struct {
	entries map[string]Entry
	growing map[string]*strings.Builder // the buffers behind the values that were last changed by an append
}

// apply applies one operation of the message with the given seq. It ignores operations that a newer server may add.
func (t *table) apply(op *clientv1.Operation, seq uint64) error {
	if t.entries == nil {
		t.entries, t.growing = make(map[string]Entry), make(map[string]*strings.Builder)
	}
	e := t.entries[op.Key]
	e.Version = cmp.Or(op.Version, seq)
	switch op.Op {
	case "set":
		e = Entry{Value: cmp.Or(string(op.Data), "null"), Status: op.Status, Session: op.Session, User: op.User, Failed: op.Failed, Version: e.Version}
		if e.Status != "" {
			if err := json.Unmarshal(op.Data, &e.Value); err != nil {
				return fmt.Errorf("set stream %q: %w", op.Key, err)
			}
		}
	case "patch":
		patched, err := mergepatch.Apply(e.JSON(), op.Data)
		if err != nil {
			return fmt.Errorf("patch key %q: %w", op.Key, err)
		}
		e.Value, e.Status = string(patched), ""
	case "append":
		t.appendText(op.Key, e, op.Text)
		return nil
	case "end":
		e.Status, e.Failed = cmp.Or(op.Status, "done"), op.Failed
	case "delete":
		delete(t.entries, op.Key)
		delete(t.growing, op.Key)
		return nil
	default:
		return nil
	}
	t.entries[op.Key] = e
	delete(t.growing, op.Key)
	return nil
}

// appendText adds text to e, which is the current entry of key.
func (t *table) appendText(key string, e Entry, text string) {
	b := t.growing[key]
	if b == nil {
		b = new(strings.Builder)
		b.WriteString(e.Value)
		t.growing[key] = b
	}
	b.WriteString(text)
	e.Value, e.Status = b.String(), cmp.Or(e.Status, "streaming")
	t.entries[key] = e
}
