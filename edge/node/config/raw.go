package config

import "regexp"

// The values of PathRule.Raw.
const (
	RawText   = "text"
	RawBinary = "binary"
)

// subprotocolName matches an HTTP token, as RFC 6455 §4.1 requires.
var subprotocolName = regexp.MustCompile("^[\\w!#$%&'*+.^`|~-]+$")

func (k *checker) checkRawPath(rule PathRule, path func(string) string) {
	if rule.Raw != "" && rule.Raw != RawText && rule.Raw != RawBinary {
		k.fail(path("raw"), rule.Raw, `must be "text" or "binary", which is the frame type of publications and direct messages`)
	}
	for _, name := range rule.Subprotocols {
		if rule.Raw == "" {
			k.fail(path("subprotocols"), name, `requires "raw: text" or "raw: binary"`)
		} else if !subprotocolName.MatchString(name) {
			k.fail(path("subprotocols"), name, "must be a name such as ocpp1.6, without spaces, commas or slashes")
		}
	}
}
