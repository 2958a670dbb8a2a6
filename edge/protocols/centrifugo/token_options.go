package centrifugo

import (
	"encoding/json"

	"hawser/edge/protocols/centrifugo/centrifugoproxy"
	"hawser/proto/support/status"
)

var errTokenOptions = status.Permanent(status.Forbidden, `the token's "subs", "override" or "server_tags_filter" is invalid`)

// restrictions holds the options of a subscription that can limit what its client sees.
type restrictions struct {
	Override json.RawMessage `json:"override"`
	Filter   json.RawMessage `json:"server_tags_filter"`
}

// CheckTokenOptions rejects a token whose subscriptions have restrictions that cannot be enforced.
func CheckTokenOptions(token string) error {
	claims := decodeClaims(token)
	var subs map[string]json.RawMessage
	if !decodeObject(claims["subs"], &subs) {
		return errTokenOptions
	}
	for _, options := range subs {
		var r restrictions
		if !decodeObject(options, &r) {
			return errTokenOptions
		}
		if err := r.check(); err != nil {
			return err
		}
	}
	return restrictions{claims["override"], claims["server_tags_filter"]}.check()
}

func (r restrictions) check() error {
	var result centrifugoproxy.Result
	if !decodeObject(r.Override, &result.Override) || !decodeObject(r.Filter, &result.Filter) {
		return errTokenOptions
	}
	if err := result.CheckEnforceable(); err != nil {
		return status.Permanent(status.Forbidden, err.Error())
	}
	return nil
}

// decodeObject reports whether an optional object is valid. PHP encodes an empty object as [].
func decodeObject(encoded json.RawMessage, into any) bool {
	return encoded == nil || string(encoded) == "[]" || json.Unmarshal(encoded, into) == nil
}
