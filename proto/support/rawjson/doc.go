// Package rawjson validates JSON text and splits it into members and elements without
// decoding or copying them. It is faster than encoding/json, which validates the text again
// at every nesting level.
//
// The caller must validate the text first with Valid. The other functions may panic on
// invalid input.
package rawjson
