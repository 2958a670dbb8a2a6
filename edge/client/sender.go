package client

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"time"

	clientv1 "hawser/proto/client/v1"
	"hawser/proto/names"
	"hawser/proto/tags"
)

// Filter selects publications by their tags. It maps tag names to conditions. A publication
// must meet every condition.
//
//	client.Filter{"region": {In: []string{"eu"}}, "price": {AtLeast: "100", Less: "200"}}
type Filter map[string]Match

// Match holds the conditions for one tag. Empty fields are ignored.
type Match struct {
	In     []string // the tag equals one of these values
	Not    []string // the tag is absent or does not equal any of these values
	Prefix []string // the tag starts with one of these values
	// Less, AtMost, Greater and AtLeast are decimal bounds on the tag's numeric value.
	Less, AtMost, Greater, AtLeast string
	// InNumbers and NotNumbers are like the In and Not fields, but contain JSON numbers,
	// which are compared by their exact numeric value. For example, "1" matches the tag
	// values "1", "1.0" and "1e0".
	InNumbers, NotNumbers []string
}

// compile converts f to protocol conditions that do not share memory with f. It returns an
// *Error with code 400 if the server would reject the conditions.
func (f Filter) compile() (all []*clientv1.Condition, err error) {
	for _, tag := range slices.Sorted(maps.Keys(f)) {
		m := f[tag]
		for _, c := range []*clientv1.Condition{
			{Is: tags.In, Values: m.In, Numbers: m.InNumbers}, {Is: tags.Not, Values: m.Not, Numbers: m.NotNumbers},
			{Is: tags.Prefix, Values: m.Prefix},
			{Is: tags.Less, Values: boundValues(m.Less)}, {Is: tags.AtMost, Values: boundValues(m.AtMost)},
			{Is: tags.Greater, Values: boundValues(m.Greater)}, {Is: tags.AtLeast, Values: boundValues(m.AtLeast)},
		} {
			if i := slices.IndexFunc(c.Numbers, isNotNumber); i >= 0 {
				return nil, badRequest(fmt.Errorf("filter: %s: %q is not a JSON number", names.Clip(tag), c.Numbers[i]))
			}
			if c.Values != nil || c.Numbers != nil {
				c.Tag, c.Values, c.Numbers = tag, slices.Concat(c.Values, c.Numbers), slices.Clone(c.Numbers)
				all = append(all, c)
			}
		}
	}
	if _, err := tags.Compile(all); err != nil {
		return nil, badRequest(err)
	}
	return all, nil
}

// isNotNumber reports whether text is not a valid JSON number. The JSON subprotocol would
// send other number formats, such as "+1", as strings, which are not compared numerically.
func isNotNumber(text string) bool {
	_, err := json.Marshal(json.Number(text))
	return err != nil || text == ""
}

// boundValues returns a slice containing only the given number, or nil if the number is empty.
func boundValues(number string) []string {
	if number == "" {
		return nil
	}
	return []string{number}
}

// Sender identifies the client that published a message.
type Sender struct {
	User   string // user ID; empty for an anonymous client
	Claims Claims // public claims from the sender's token, if any
}

// Claims holds the public claims from a user's token, such as a display name. It is either
// a JSON object or empty. The server verifies the token, so clients cannot forge these
// values.
type Claims string

// Decode unmarshals the claims into v, using json.Unmarshal. If there are no claims, it
// leaves v unchanged.
func (c Claims) Decode(v any) error {
	if c == "" {
		return nil
	}
	if err := json.Unmarshal([]byte(c), v); err != nil {
		return fmt.Errorf("client: claims: %w", err)
	}
	return nil
}

func publicationOf(p *clientv1.Publication) Publication {
	out := Publication{Channel: p.Channel, Seq: p.Seq, Data: p.Data, Tags: p.Tags, Traceparent: p.Traceparent, Tracestate: p.Tracestate, Event: p.Event}
	if p.TimeMs != 0 {
		out.Time = time.UnixMilli(int64(p.TimeMs))
	}
	if s := p.Sender; s != nil {
		out.Sender = &Sender{s.User, Claims(s.Claims)}
	}
	return out
}
