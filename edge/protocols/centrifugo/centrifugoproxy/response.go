package centrifugoproxy

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"hawser/proto/names"
	"hawser/proto/tags"
)

const (
	maxMetaBytes = 64 << 10 // the connection keeps the meta
	maxChannels  = 1024     // the same as in a token
)

// Response is the backend's decision. Disconnect takes precedence over Error, and Error over Result.
type Response struct {
	Result     *Result     `json:"result"`
	Error      *Error      `json:"error"`
	Disconnect *Disconnect `json:"disconnect"`
}

// IsRefusal reports whether the response has an error or a disconnect.
func (r *Response) IsRefusal() bool { return r.Error != nil || r.Disconnect != nil }

// Error fails a command.
type Error struct {
	Code      uint32 `json:"code"`
	Message   string `json:"message"`
	Temporary bool   `json:"temporary"`
}

// Disconnect closes a connection.
type Disconnect struct {
	Code   uint32 `json:"code"`
	Reason string `json:"reason"`
}

// IsCloseCode reports whether a backend may choose the code for a close frame (RFC 6455 §7.4.2).
func IsCloseCode(code uint32) bool { return code >= 3000 && code < 5000 }

// Reconnects reports whether Centrifugo's clients reconnect after d.
func (d *Disconnect) Reconnects() bool { return d.Code%1000 < 500 }

// Result is the union of the results of all kinds of proxies.
type Result struct {
	Options
	User        string             `json:"user"`
	Channels    []string           `json:"channels"` // includes the keys of Subs
	Subs        map[string]Options `json:"subs"`
	Meta        json.RawMessage    `json:"meta"`
	Expired     bool               `json:"expired"`
	Tags        map[string]string  `json:"tags"`
	SkipHistory bool               `json:"skip_history"`

	// These fields are read only by IgnoredFields.
	IdempotencyKey any `json:"idempotency_key"`
	Version        any `json:"version"`
}

// IgnoredFields returns the names of the fields that are set in r but have no effect. r may be nil.
func (r *Result) IgnoredFields() (names []string) {
	if r == nil {
		return nil
	}
	if len(r.Override) > 0 {
		names = append(names, "override")
	}
	if r.IdempotencyKey != nil && r.IdempotencyKey != "" {
		names = append(names, "idempotency_key")
	}
	if r.Version != nil && r.Version != 0.0 {
		names = append(names, "version")
	}
	return names
}

// Options holds the fields that both a connection and a subscription have.
type Options struct {
	ExpireAt int64              `json:"expire_at"` // see auth.ToUnixSeconds
	RawInfo  json.RawMessage    `json:"info"`
	B64Info  []byte             `json:"b64info"`
	RawData  json.RawMessage    `json:"data"`
	B64Data  []byte             `json:"b64data"`
	Override map[string]*Switch `json:"override"`
	Filter   map[string]any     `json:"server_tags_filter"`
}

// Switch turns an option of a namespace on or off for one subscription.
type Switch struct {
	Value bool `json:"value"`
}

// Info returns the info in either encoding, or nil.
func (o Options) Info() []byte { return either(o.B64Info, o.RawInfo) }

// Data returns the data in either encoding, or nil.
func (o Options) Data() []byte { return either(o.B64Data, o.RawData) }

func either(decoded, raw []byte) []byte {
	switch {
	case len(decoded) > 0:
		return decoded
	case string(raw) == "null":
		return nil
	}
	return raw
}

// read interprets a response. Its errors are logged, so they must not quote the body.
func (p *Proxy) read(status int, body []byte) (r Response, err error) {
	if refusal, ok := p.Statuses[status]; ok {
		return refusal, nil
	}
	if status != http.StatusOK {
		return r, fmt.Errorf(`status %d %s; a proxy must respond with 200 unless its "statuses" setting lists the status`, status, http.StatusText(status))
	}
	var members map[string]json.RawMessage
	if json.Unmarshal(body, &members) != nil || members == nil {
		return r, errors.New("the body is not a JSON object")
	}
	if err := json.Unmarshal(body, &r); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
			return r, fmt.Errorf("the field %q has the wrong type", names.Clip(strings.ReplaceAll(wrong.Field, "Options.", "")))
		}
		return r, errors.New(`"b64data" or "b64info" is not valid base64`)
	}
	maps.DeleteFunc(members, func(_ string, value json.RawMessage) bool { return string(value) == "null" })
	switch {
	case r.Disconnect != nil && !IsCloseCode(r.Disconnect.Code):
		return r, fmt.Errorf("the disconnect code is %d; it must be between 3000 and 4999", r.Disconnect.Code)
	case r.IsRefusal():
		return r, nil
	case r.Result != nil:
		return r, r.Result.check()
	case len(members) > 0: // for example, a framework's {"detail":"forbidden"}
		return r, errors.New(`the body has none of the fields "result", "error" and "disconnect"`)
	}
	return r, nil
}

// checkUninformed returns an error if r grants access although its sender may not have seen the request. A
// framework often refuses a request with a redirect to a login page, whose response can resemble an approval.
func (p *Proxy) checkUninformed(r *Response) error {
	namesUser := r.Result != nil && r.Result.User != ""
	admitsGuest := p.Kind == Connect && !namesUser
	grantsAccess := p.Kind == Subscribe || p.Kind == Publish || admitsGuest
	if r.IsRefusal() || !grantsAccess {
		return nil
	}
	return errors.New("a redirect has dropped the request's body, so the response cannot approve the request; " +
		"correct the proxy's URL, or redirect with status 307 or 308")
}

// CheckEnforceable returns an error if r restricts what a client may see with an option that hawser does not support.
func (r *Result) CheckEnforceable() error {
	for _, o := range append(slices.Collect(maps.Values(r.Subs)), r.Options) {
		if len(o.Filter) > 0 {
			return errors.New(`"server_tags_filter" is not supported`)
		}
		for _, name := range []string{"presence", "join_leave", "force_push_join_leave", "force_recovery"} {
			if s := o.Override[name]; s != nil && !s.Value {
				return fmt.Errorf(`an "override" that turns off %q is not supported`, name)
			}
		}
	}
	return nil
}

// check validates r and completes r.Channels.
func (r *Result) check() error {
	if err := r.CheckEnforceable(); err != nil {
		return err
	}
	r.Channels = slices.AppendSeq(r.Channels, maps.Keys(r.Subs))
	slices.Sort(r.Channels)
	switch r.Channels = slices.Compact(r.Channels); {
	case r.User != "" && names.CheckUser(r.User) != nil:
		return fmt.Errorf(`"user" must have at most %d bytes and no control characters`, names.MaxUserBytes)
	case len(r.Meta) > maxMetaBytes:
		return fmt.Errorf(`"meta" has %d bytes; the limit is %d`, len(r.Meta), maxMetaBytes)
	case len(r.Channels) > maxChannels:
		return fmt.Errorf("the result lists %d channels; the limit is %d", len(r.Channels), maxChannels)
	}
	err := tags.Check(r.Tags)
	for _, channel := range r.Channels {
		err = cmp.Or(err, names.CheckChannel(channel))
	}
	return err
}

// ParseStatus reads "STATUS error|temporary|disconnect CODE TEXT" as an entry of Proxy.Statuses.
func ParseStatus(text string) (status int, r Response, ok bool) {
	words := append(strings.SplitN(text, " ", 4), "", "", "")
	status, _ = strconv.Atoi(words[0]) // 0 is rejected below
	code, err := strconv.ParseUint(words[2], 10, 32)
	switch {
	case err != nil || code == 0 || status <= http.StatusOK || status > 599:
	case words[1] == "error" || words[1] == "temporary":
		r.Error = &Error{uint32(code), words[3], words[1] == "temporary"}
	case words[1] == "disconnect" && IsCloseCode(uint32(code)):
		r.Disconnect = &Disconnect{uint32(code), words[3]}
	}
	return status, r, r.IsRefusal()
}
