package event

import (
	"encoding/json"
	"fmt"
)

// The keys that the simulator writes to state channels. Their values show which updates a
// map includes.
const (
	// TrailPrefix starts the keys to which a client appends the ID of each of its updates,
	// followed by a space. These appends have no offset, so a repeated update is visible.
	TrailPrefix = "trail/"
	// AnswerPrefix is the prefix of the keys to which a backend appends text at explicit offsets.
	AnswerPrefix = "answer/"
	// TimerPrefix starts the keys that have a TTL of a few seconds.
	TimerPrefix = "timer/"
	// CounterKey holds a number that only conditional updates increment.
	CounterKey = "counter"
	// LeftKey and RightKey are always written by the same update, with the same value.
	LeftKey, RightKey = "left", "right"
)

// Entry is the value of one key of a state channel.
type Entry struct {
	Value   string `json:"value"` // canonical JSON, or plain text if Status is set
	Status  string `json:"status,omitempty"`
	Session string `json:"session,omitempty"` // the owner of an ephemeral key
}

// Keys holds entries of a state channel. A nil entry stands for a deleted key.
type Keys map[string]*Entry

// Update describes the effects of an update that the checkers verify.
type Update struct {
	Key     string   `json:"key"` // the trail or answer to which Text is appended
	Text    string   `json:"text"`
	Offset  int      `json:"offset,omitempty"`  // where Text belongs in an answer
	Ends    bool     `json:"ends,omitempty"`    // Text completes the answer
	Counter int      `json:"counter,omitempty"` // the new value of CounterKey, or 0
	Deletes []string `json:"deletes,omitempty"` // trails or answers that their writer no longer uses
}

// Encode returns the Text of an event that holds v. Equal values have the same encoding.
func Encode[T Keys | Update](v T) string {
	text, _ := json.Marshal(v) // cannot fail for strings and numbers
	return string(text)
}

// Decode reverses Encode. It panics on other text, which is a bug in the simulator.
func Decode[T Keys | Update](text string) (v T) {
	if err := json.Unmarshal([]byte(text), &v); err != nil {
		panic(fmt.Sprintf("event: decode %q: %v", text, err))
	}
	return v
}
