package sse

import (
	"fmt"
	"net/url"
	"slices"
	"strings"

	"hawser/edge/transport/admission"
	"hawser/proto/names"
)

var (
	// parameters lists the query parameters of a GET request. The spelling lastEventID is
	// used by Mercure clients.
	parameters = []string{"channel", "recover", "filter", "namedEvents", "lastEventId", "lastEventID"}
	// unsupportedOptions lists SDK subscription options that GET requests do not support.
	unsupportedOptions = []string{"history", "since", "presence"}
)

// checkQuery rejects invalid channel names. It also rejects parameters that are probably
// mistakes. It ignores other unknown parameters, because polyfills, proxies and cache
// busters add their own.
func checkQuery(query url.Values) *admission.Refusal {
	reject := func(format string, args ...any) *admission.Refusal {
		return admission.NewRefusal(400, "bad_request", fmt.Sprintf(format, args...), 0)
	}
	for name := range query {
		if slices.Contains(parameters, name) {
			continue
		}
		if slices.Contains(unsupportedOptions, name) {
			return reject("the parameter %q is not supported in a GET request for an event stream; use the \"recover=latest\" or \"lastEventId\" parameter instead, or use an SDK", name)
		}
		folded := foldName(name)
		for _, known := range parameters {
			if isWithinOneEdit(folded, strings.ToLower(known)) {
				return reject("unknown parameter %q: did you mean %q?", names.Clip(name), known)
			}
		}
	}
	if value := query.Get("namedEvents"); query.Has("namedEvents") && value != "true" && value != "false" {
		return reject(`the "namedEvents" parameter must be "true" or "false"`)
	}
	channels := query["channel"]
	if len(channels) == 0 || len(channels) > maxFollowed {
		return reject(`a GET request for an event stream must include 1 to %d "channel" parameters (got %d), as in ?channel=chat&channel=news`, maxFollowed, len(channels))
	}
	for _, channel := range channels {
		if err := names.CheckChannel(channel); err != nil {
			return reject("%v; to subscribe to several channels, repeat the parameter, as in ?channel=chat&channel=news", err)
		}
	}
	return nil
}

// foldName converts a name to lower case and removes all characters that are not letters.
func foldName(name string) string {
	return strings.Map(func(r rune) rune {
		if r < 'a' || r > 'z' {
			return -1
		}
		return r
	}, strings.ToLower(name))
}

// isWithinOneEdit reports whether a and b differ by at most one edit. An edit inserts,
// removes or replaces a byte, or swaps two adjacent bytes.
func isWithinOneEdit(a, b string) bool {
	for a != "" && b != "" && a[0] == b[0] {
		a, b = a[1:], b[1:]
	}
	for a != "" && b != "" && a[len(a)-1] == b[len(b)-1] {
		a, b = a[:len(a)-1], b[:len(b)-1]
	}
	return len(a) <= 1 && len(b) <= 1 || len(a) == 2 && len(b) == 2 && a[0] == b[1] && a[1] == b[0]
}
