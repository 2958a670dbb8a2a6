package api

import (
	"context"
	"unicode/utf8"

	"hawser/proto/codec"
)

var errNotText = newError(400, `"data" must be valid UTF-8, because the channel's rule declares text payloads`)

// readText returns the text that a request publishes on a text channel. In plainJSON, text
// arrives as a JSON string. In the other encodings, the data field contains the text itself.
func readText(ctx context.Context, data []byte) ([]byte, error) {
	switch {
	case !utf8.Valid(data):
		return nil, errNotText
	case usesPlainJSON(ctx):
		return codec.DecodeText(data), nil
	}
	return data, nil
}

// usesPlainJSON reports whether the call's request and response are encoded as plainJSON.
func usesPlainJSON(ctx context.Context) bool {
	c, _ := ctx.Value(callerKey{}).(*caller)
	return c != nil && c.plainJSON
}
