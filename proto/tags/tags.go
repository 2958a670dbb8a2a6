package tags

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"

	"hawser/proto/names"
)

// These constants limit the size of a publication's tags, because the tags are sent to
// every subscriber.
const (
	MaxTags      = 16
	MaxNameBytes = 64
	MaxBytes     = 1024 // maximum total size of a publication's tag names and values
)

// Check returns an error if the tags are invalid or exceed the size limits. An empty set of
// tags is valid.
func Check(all map[string]string) error {
	if len(all) == 0 {
		return nil // sorting the names would allocate
	}
	if len(all) > MaxTags {
		return fmt.Errorf("the publication has %d tags, but the maximum is %d", len(all), MaxTags)
	}
	size := 0
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if err := checkName(name); err != nil {
			return err
		}
		if !utf8.ValidString(all[name]) {
			return fmt.Errorf("tag %s is not valid UTF-8", name)
		}
		size += len(name) + len(all[name])
	}
	if size > MaxBytes {
		return fmt.Errorf("tags are %d bytes long: must be at most %d", size, MaxBytes)
	}
	return nil
}

// checkName returns an error unless name is 1 to MaxNameBytes letters, digits, underscores,
// hyphens or dots.
func checkName(name string) error {
	if name == "" || len(name) > MaxNameBytes {
		return fmt.Errorf("tag name is %d bytes long: must be between 1 and %d", len(name), MaxNameBytes)
	}
	for i := range len(name) {
		c := name[i]
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '_' && c != '-' && c != '.' {
			return fmt.Errorf("tag name %s must contain only letters, digits, underscores, hyphens and dots", names.Clip(name))
		}
	}
	return nil
}

// Text is a value in a tag or a filter. In JSON, it may be a string, a boolean or a number.
// Booleans and numbers are stored as their literal text.
type Text string

// UnmarshalJSON implements json.Unmarshaler.
func (t *Text) UnmarshalJSON(raw []byte) error {
	switch raw[0] {
	case '"':
		return json.Unmarshal(raw, (*string)(t))
	case 'n', '[', '{':
		return errors.New("the value must be a string, a number or a boolean")
	}
	*t = Text(raw)
	return nil
}

// Read decodes tags from a JSON object and checks them against the size limits.
func Read(raw []byte) (map[string]string, error) {
	all, err := Decode(raw)
	if err != nil {
		return nil, err
	}
	return all, Check(all)
}

// Decode is like Read but does not check the size limits. Each value is decoded as a Text,
// and tags with a null value are omitted. An empty array is accepted, because PHP encodes
// an empty object as [].
func Decode(raw []byte) (map[string]string, error) {
	var values map[string]json.RawMessage
	if json.Unmarshal(raw, &values) != nil && string(bytes.Join(bytes.Fields(raw), nil)) != "[]" {
		return nil, errors.New("tags must be a JSON object")
	}
	var all map[string]string
	for _, name := range slices.Sorted(maps.Keys(values)) {
		if values[name][0] == 'n' {
			continue
		}
		var text Text
		if err := text.UnmarshalJSON(values[name]); err != nil {
			return nil, fmt.Errorf("tag %s: %w", names.Clip(name), err)
		}
		if all == nil {
			all = make(map[string]string, len(values))
		}
		all[name] = string(text)
	}
	return all, nil
}

// Append appends the tags to b as a JSON object, sorted by name.
func Append(b []byte, all map[string]string) []byte {
	text, err := json.Marshal(all) // json.Marshal sorts the map keys
	if err != nil {
		panic("tags: " + err.Error()) // a map of strings always marshals
	}
	return append(b, text...)
}
