// Package rawjson splits JSON text into its members and elements without decoding or
// copying them. It is faster than encoding/json, which validates the text again at every
// nesting level.
//
// The caller must validate the text first, for example with json.Valid. The functions may
// panic on invalid input.
package rawjson
