package mergepatch

import (
	"bytes"
	"encoding/json"
	"errors"
	"unicode/utf8"
)

// MaxDepth is the maximum nesting depth of objects and arrays.
const MaxDepth = 64

// Errors for input that Check rejects.
var (
	ErrSyntax = errors.New("not valid JSON")
	ErrDepth  = errors.New("nested more than 64 levels deep")
)

// Check returns an error unless data is a JSON value in UTF-8 that is nested at most
// MaxDepth levels deep.
func Check(data []byte) error {
	if !utf8.Valid(data) || !json.Valid(data) {
		return ErrSyntax
	}
	s := scanner{data: data}
	if s.skipValue() > MaxDepth {
		return ErrDepth
	}
	return nil
}

// IsObject reports whether a JSON value is an object.
func IsObject(data []byte) bool {
	data = bytes.TrimLeft(data, whitespace)
	return len(data) > 0 && data[0] == '{'
}

// Apply returns the result of applying patch to target, and modifies neither. An empty
// target stands for a missing value. Apply fails if Check rejects either argument.
func Apply(target, patch []byte) ([]byte, error) {
	if err := Check(patch); err != nil {
		return nil, err
	}
	if len(target) > 0 {
		if err := Check(target); err != nil {
			return nil, err
		}
		target = normalize(target)
	}
	return splice(target, patch), nil
}

// ApplyAgain is like Apply, but target must be a result of Apply or ApplyAgain. It is several
// times faster, because such a target is known to be valid and normalized.
func ApplyAgain(target, patch []byte) ([]byte, error) {
	if err := Check(patch); err != nil {
		return nil, err
	}
	return splice(target, patch), nil
}

// A value is an object or the text of any other JSON value.
type value struct {
	text   []byte
	object *object
}

type object struct {
	members []member
	index   map[string]int // positions in members, by decoded name
}

type member struct {
	name   string
	quoted []byte // the name as it was written
	value  value
}

// findOrAdd returns the member with the name of m, which is added without a value if it is
// missing.
func (o *object) findOrAdd(m member) *member {
	i, ok := o.index[m.name]
	if !ok {
		if o.index == nil {
			o.index = make(map[string]int)
		}
		i = len(o.members)
		o.index[m.name] = i
		o.members = append(o.members, member{name: m.name, quoted: m.quoted})
	}
	return &o.members[i]
}

func (v value) isNull() bool { return string(v.text) == "null" }

func (v value) appendTo(out []byte) []byte {
	if v.object == nil {
		return append(out, v.text...)
	}
	out = append(out, '{')
	for _, m := range v.object.members {
		out = m.value.appendTo(appendName(out, m.quoted))
	}
	return append(out, '}')
}
