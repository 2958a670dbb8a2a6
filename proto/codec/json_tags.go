package codec

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/support/rawjson"
	"hawser/proto/tags"
)

// This file encodes tags and filters. In JSON, tags are an object with string values. A
// filter is also an object:
//
//	{"region":"eu","symbol":["BTC","ETH"],"price":{"gte":100,"lt":200}}

// jsonTags is a set of tags that is decoded with tags.Decode.
type jsonTags map[string]string

// UnmarshalJSON implements json.Unmarshaler.
func (t *jsonTags) UnmarshalJSON(raw []byte) (err error) {
	*t, err = tags.Decode(raw)
	return err
}

// jsonFilter is a subscription filter. It lists the filter's conditions, sorted by tag and
// then by operator.
type jsonFilter []*clientv1.Condition

// UnmarshalJSON implements json.Unmarshaler.
func (f *jsonFilter) UnmarshalJSON(raw []byte) error {
	*f = nil
	var byTag map[string]json.RawMessage
	if !isEmptyArray(raw) && json.Unmarshal(raw, &byTag) != nil {
		return errors.New("filter must be a JSON object")
	}
	for _, tag := range slices.Sorted(maps.Keys(byTag)) {
		value := byTag[tag]
		if value[0] != '{' {
			value = append(append([]byte(`{"`+tags.In+`":`), value...), '}')
		}
		var byComparison map[string]jsonValues
		if err := json.Unmarshal(value, &byComparison); err != nil {
			return fmt.Errorf("filter on tag %s: %w", names.Clip(tag), err)
		}
		if len(byComparison) == 0 { // e.g. {gte: undefined} in JavaScript; keep the condition so that validation rejects it, because a filter without conditions would match everything
			*f = append(*f, &clientv1.Condition{Tag: tag})
		}
		for _, is := range slices.Sorted(maps.Keys(byComparison)) {
			*f = append(*f, byComparison[is].toCondition(tag, is))
		}
	}
	return nil
}

// jsonValues decodes a single tags.Text value or an array of them.
type jsonValues struct {
	all     []string
	numbers []string // the values that were written as JSON numbers
}

// UnmarshalJSON implements json.Unmarshaler.
func (v *jsonValues) UnmarshalJSON(raw []byte) error {
	if raw[0] != '[' {
		return v.add(raw)
	}
	for _, item := range rawjson.Elements(raw) {
		if err := v.add(item); err != nil {
			return err
		}
	}
	return nil
}

func (v *jsonValues) add(raw []byte) error {
	var text tags.Text
	if err := text.UnmarshalJSON(raw); err != nil {
		return err
	}
	if v.all = append(v.all, string(text)); startsNumber(raw[0]) {
		v.numbers = append(v.numbers, string(text))
	}
	return nil
}

func (v jsonValues) toCondition(tag, is string) *clientv1.Condition {
	c := &clientv1.Condition{Tag: tag, Is: is, Values: v.all}
	if is == tags.In || is == tags.Not { // only these two operators distinguish numbers from strings
		c.Numbers = v.numbers
	}
	return c
}

func startsNumber(c byte) bool { return c == '-' || c >= '0' && c <= '9' }

// DecodeFilter decodes the JSON form of a filter. Use tags.Compile to validate the result.
func DecodeFilter(raw []byte) ([]*clientv1.Condition, error) {
	var f jsonFilter
	err := json.Unmarshal(raw, &f)
	return f, err
}

func (o *object) writeTags(name string, all map[string]string) {
	if len(all) == 0 {
		return
	}
	o.writeName(name)
	in := object{b: append(o.b, '{')}
	for _, tag := range slices.Sorted(maps.Keys(all)) {
		in.writeEscapedName(tag)
		in.b = appendString(in.b, all[tag])
	}
	o.b = append(in.b, '}')
}

// writeFilter writes a filter in its shortest JSON form. JSON cannot represent two conditions
// with the same tag and operator, so only the last such condition is written.
func (o *object) writeFilter(name string, all []*clientv1.Condition) {
	if len(all) == 0 {
		return
	}
	byTag := make(map[string]map[string]*clientv1.Condition, len(all))
	for _, c := range all {
		if byTag[c.GetTag()] == nil {
			byTag[c.GetTag()] = make(map[string]*clientv1.Condition, 1)
		}
		byTag[c.GetTag()][c.GetIs()] = c
	}
	o.writeName(name)
	in := object{b: append(o.b, '{')}
	for _, tag := range slices.Sorted(maps.Keys(byTag)) {
		in.writeEscapedName(tag)
		if c, is := byTag[tag][tags.In]; is && len(byTag[tag]) == 1 {
			in.b = appendValues(in.b, c)
			continue
		}
		one := object{b: append(in.b, '{')}
		for _, is := range slices.Sorted(maps.Keys(byTag[tag])) {
			one.writeEscapedName(is)
			one.b = appendValues(one.b, byTag[tag][is])
		}
		in.b = append(one.b, '}')
	}
	o.b = append(in.b, '}')
}

// appendValues appends the values of the condition c in the JSON form that jsonValues
// decodes.
func appendValues(b []byte, c *clientv1.Condition) []byte {
	values := c.GetValues()
	if len(values) != 1 {
		b = append(b, '[')
	}
	for i, value := range values {
		if i > 0 {
			b = append(b, ',')
		}
		if slices.Contains(c.GetNumbers(), value) && json.Valid([]byte(value)) && startsNumber(value[0]) {
			b = append(b, value...)
		} else {
			b = appendString(b, value)
		}
	}
	if len(values) != 1 {
		b = append(b, ']')
	}
	return b
}

// writeEscapedName is like writeName, but escapes the name. It is used for names that come
// from user input.
func (o *object) writeEscapedName(name string) {
	if o.some {
		o.b = append(o.b, ',')
	}
	o.some = true
	o.b = append(appendString(o.b, name), ':')
}
