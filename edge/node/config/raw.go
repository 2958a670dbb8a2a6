package config

import (
	"encoding/base64"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"time"

	"go.yaml.in/yaml/v3"

	"hawser/edge/backend/hooks"
)

// The values of PathRule.Raw.
const (
	RawText   = "text"
	RawBinary = "binary"
)

const (
	// DefaultRawHeartbeatInterval is Action Cable's interval, the shortest of the common protocols.
	DefaultRawHeartbeatInterval = 3 * time.Second
	// minRawHeartbeatInterval is the longest time between the sweeps that send heartbeats.
	minRawHeartbeatInterval = time.Second
	// maxFixedMessageBytes keeps heartbeats and automatic replies far below the size of an outbox.
	maxFixedMessageBytes = 1 << 10
)

// subprotocolName matches an HTTP token, as RFC 6455 §4.1 requires.
var subprotocolName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

// AutoReply is an entry of PathRule.AutoReplies.
type AutoReply struct {
	Message string `yaml:"message"`
	Reply   string `yaml:"reply,omitempty"`
}

func decodeAutoReply(n *yaml.Node, r *AutoReply) error {
	if n.Kind != yaml.MappingNode {
		return fmt.Errorf(`expected a mapping with the keys "message" and "reply", found %s`, kindName(n))
	}
	return decodeFields(n, reflect.ValueOf(r).Elem())
}

// Payload returns the bytes of the path's heartbeat, or of a value in its automatic replies.
func (r PathRule) Payload(value string) ([]byte, error) {
	if r.Raw == RawBinary {
		return base64.StdEncoding.DecodeString(value)
	}
	return []byte(value), nil
}

// PathHookURLs returns the distinct URLs of the paths that have their own hooks.
func (c Config) PathHookURLs() (urls []string) {
	for _, p := range c.Paths {
		if p.Hooks != "" && !slices.Contains(urls, p.Hooks) {
			urls = append(urls, p.Hooks)
		}
	}
	return urls
}

func (k *checker) checkRawPath(rule PathRule, path func(string) string) {
	const needsRaw = `requires "raw: text" or "raw: binary"`
	if rule.Raw != "" && rule.Raw != RawText && rule.Raw != RawBinary {
		k.fail(path("raw"), rule.Raw,
			`must be "text" or "binary", which is the frame type of publications and direct messages`)
	}
	for _, name := range rule.Subprotocols {
		if rule.Raw == "" {
			k.fail(path("subprotocols"), name, needsRaw)
		} else if !subprotocolName.MatchString(name) {
			k.fail(path("subprotocols"), name, "must be a name such as ocpp1.6, without spaces, commas or slashes")
		}
	}
	requireRaw := func(key string, value any, isSet bool) {
		if isSet && rule.Raw == "" {
			k.fail(path(key), value, needsRaw)
		}
	}
	requireRaw("hooks", rule.Hooks, rule.Hooks != "")
	requireRaw("login_timeout", rule.LoginTimeout, rule.LoginTimeout != 0)
	requireRaw("heartbeat", rule.Heartbeat, rule.Heartbeat != "")
	requireRaw("auto_replies", rule.AutoReplies, len(rule.AutoReplies) > 0)
	if err := hooks.CheckURL(rule.Hooks); rule.Hooks != "" && err != nil {
		k.fail(path("hooks"), rule.Hooks, "must be a URL such as https://app.example.org/ocpp (%v)", err)
	}
	k.checkFixedMessages(rule, path)
}

// checkFixedMessages validates a path's heartbeat and automatic replies.
func (k *checker) checkFixedMessages(rule PathRule, path func(string) string) {
	checkPayload := func(key, value string) {
		switch payload, err := rule.Payload(value); {
		case err != nil:
			k.fail(path(key), value, `must be base64, because the path has "raw: binary"`)
		case len(payload) > maxFixedMessageBytes:
			k.fail(path(key), "", "must be at most %d bytes long", maxFixedMessageBytes)
		}
	}
	checkPayload("heartbeat", rule.Heartbeat)
	switch interval := rule.HeartbeatInterval; {
	case interval > 0 && rule.Heartbeat == "":
		k.fail(path("heartbeat_interval"), interval, "requires a heartbeat")
	case interval > 0 && interval < minRawHeartbeatInterval:
		k.fail(path("heartbeat_interval"), interval, "must be at least %v", minRawHeartbeatInterval)
	}
	for i, r := range rule.AutoReplies {
		key := fmt.Sprintf("auto_replies[%d].", i)
		checkPayload(key+"message", r.Message)
		checkPayload(key+"reply", r.Reply)
		switch {
		case r.Message == "":
			k.fail(path(key+"message"), "", "is required")
		case slices.ContainsFunc(rule.AutoReplies[:i], func(a AutoReply) bool { return a.Message == r.Message }):
			k.fail(path(key+"message"), r.Message, "is listed twice")
		}
	}
}
