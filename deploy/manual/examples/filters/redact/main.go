// Command redact is a filter that hides email addresses in the strings of a JSON publication.
// To hide other text, pass a regular expression as the filter's settings. It refuses event names
// that contain such text and all updates of state channels, because a filter cannot rewrite them.
package main

import (
	"bytes"
	"cmp"
	"encoding/json"
	"regexp"
	"strings"

	"hawser/edge/client/filter"
)

var secret = regexp.MustCompile(cmp.Or(strings.TrimSpace(filter.Settings()), `[\w.+-]+@[\w-]+(\.[\w-]+)+`))

func init() {
	filter.OnPublish(func(p *filter.Publish) (err error) {
		if secret.MatchString(p.Event) {
			return filter.Refuse(400, "the event name contains text that must be hidden")
		}
		// The payload is decoded, because JSON escapes could otherwise disguise the text.
		var value any
		decoder := json.NewDecoder(bytes.NewReader(p.Data))
		decoder.UseNumber()
		if !json.Valid(p.Data) || decoder.Decode(&value) != nil {
			return filter.Refuse(400, "the data must be JSON")
		}
		p.Data, err = json.Marshal(redact(value))
		return err
	})
}

func redact(value any) any {
	switch value := value.(type) {
	case string:
		return secret.ReplaceAllLiteralString(value, "[hidden]")
	case []any:
		for i, item := range value {
			value[i] = redact(item)
		}
	case map[string]any:
		redacted := make(map[string]any, len(value))
		for key, item := range value {
			redacted[redact(key).(string)] = redact(item)
		}
		return redacted
	}
	return value
}

func main() {}
