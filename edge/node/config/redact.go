package config

import (
	"slices"
	"strings"

	"hawser/proto/names"
	"hawser/proto/textfile"
)

// urlKeys lists the keys whose values are redacted as URLs even if they lack "://".
var urlKeys = []string{"nats.url", "nats.routes", "cluster.join", "cluster.public_url", "cluster.admin_url", "auth.jwks_url"}

// redactValue removes URL credentials and PEM text from a value so that it can appear in an error.
func redactValue(key, value string) string {
	value = textfile.Name(value)
	if slices.Contains(urlKeys, key) || strings.Contains(value, "://") {
		return names.RedactURLs(value)
	}
	return value
}
