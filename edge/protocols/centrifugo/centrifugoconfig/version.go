package centrifugoconfig

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

// These expressions match names that only one version knows. Centrifugo ignores unknown names, so
// files and environments often contain those of another version.
const version5Names = `token_(hmac_secret_key|(rsa|ecdsa)_public_key|jwks_public_endpoint|audience|issuer)|` +
	`api_(key|insecure)|allowed_origins|namespaces|` +
	`allow_\w+|proxy_(\w+_endpoint|http_headers|subscribe|publish)|granular_proxy_mode|` +
	`user_subscribe_to_personal|history_(size|ttl)|presence|` +
	`join_leave|force_recovery|admin|engine|health|prometheus|redis_address|tls|internal_port`

var (
	version5Key      = regexp.MustCompile(`^(` + version5Names + `|client_\w+|admin_\w+|log_level|port|address)$`)
	version5Variable = regexp.MustCompile(`^` + variablePrefix + `(?i:` + version5Names + `)$`)
	version6Key      = regexp.MustCompile(
		`^(client|channel|rpc|http_api|http_server|engine|admin|log|websocket|health|prometheus)\.`,
	)
	version6Variable = regexp.MustCompile(`^` + variablePrefix +
		`(CLIENT_(TOKEN|PROXY|ALLOWED|ALLOW)_|CHANNEL_(NAMESPACES|WITHOUT_NAMESPACE_|PROXY_)|` +
		`HTTP_(API|SERVER)_|ENGINE_(TYPE|REDIS_)|(ADMIN|HEALTH|PROMETHEUS)_ENABLED)`)

	// version3Key matches the options that Centrifugo 4 or an earlier version has removed.
	version3Key = regexp.MustCompile(`^(namespaces\[\d+\]\.)?` +
		`(publish|anonymous|recover|position|protected|subscribe_to_publish|server_side|` +
		`(history|presence)_disable_for_client|history_(lifetime|recover)|client_anonymous|secret|v3_use_offset)$`)
)

func matchingNames[V any](all map[string]V, expression *regexp.Regexp) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(all)), func(name string) bool {
		return !expression.MatchString(name)
	})
}

// keysByVersion returns the keys of the file that only version 5 or only version 6 knows.
func (in *input) keysByVersion() (five, six []string) {
	s := newSource(&input{root: in.root}, false)
	return slices.Concat(matchingNames(s.values, version5Key), matchingNames(s.counts, version5Key)),
		slices.Concat(matchingNames(s.values, version6Key), matchingNames(s.counts, version6Key))
}

func (in *input) variablesByVersion() (five, six []string) {
	return matchingNames(in.variables, version5Variable), matchingNames(in.variables, version6Variable)
}

// chooseVersion returns 5 or 6. The variables decide only if the file does not, because
// applications use the same prefix for their own variables.
func (in *input) chooseVersion() (int, error) {
	if in.version != 0 {
		return in.version, nil
	}
	five, six := in.keysByVersion()
	if len(five)+len(six) == 0 {
		five, six = in.variablesByVersion()
	}
	switch {
	case len(six) > 0:
		if len(five) == 0 || in.isCompleteAsVersion6() {
			return 6, nil
		}
		return 0, fmt.Errorf("the settings are a mixture of Centrifugo 5 (%s) and Centrifugo 6 (%s), "+
			"and each version ignores those of the other; "+
			"add --centrifugo-version with the version that you run", summarize(five), summarize(six))
	case len(five) > 0 || len(matchingNames(newSource(in, false).values, version3Key)) > 0:
		return 5, nil
	}
	return 0, errors.New("no setting shows whether the deployment runs Centrifugo 5 or 6; " +
		"pass its variables with --centrifugo-env, or add --centrifugo-version")
}

// isCompleteAsVersion6 reports whether clients can log in with the settings of version 6, and
// the settings of version 5 do not name another secret.
func (in *input) isCompleteAsVersion6() bool {
	s := newSource(in, true)
	secret, other := s.text("client.token.hmac_secret_key"), s.text("token_hmac_secret_key")
	if secret != "" {
		return other == "" || other == secret
	}
	logins := []string{
		"client.token.rsa_public_key",
		"client.token.ecdsa_public_key",
		"client.token.ed25519_public_key",
		"client.proxy.connect.enabled",
		"client.allow_anonymous_connect_without_token",
	}
	return slices.ContainsFunc(logins, s.isSet)
}

// noteOtherVersions names the settings that the chosen version ignores because they belong to another version.
func (t *translation) noteOtherVersions(in *input) {
	if old := matchingNames(t.values, version3Key); len(old) > 0 && !t.isV6 {
		t.addBlocker(summarize(old) + ": these keys belong to Centrifugo 3 or earlier, which is not supported. " +
			"They were ignored, as version 5 ignores them. " +
			`If you run the old version, update your client libraries, ` +
			`and add "subscribe_for_client" and the other permissions to centrifugo.namespaces`)
	}
	keys, keys6 := in.keysByVersion()
	names, names6 := in.variablesByVersion()
	if !t.isV6 {
		keys, names = keys6, names6
	}
	if ignored := slices.Concat(keys, names); len(ignored) > 0 {
		t.addBlocker(fmt.Sprintf("%s: the settings are a mixture of versions. These belong to Centrifugo %s, "+
			"and were ignored, as version %s ignores them. "+
			"If you run version %[2]s, add --centrifugo-version %[2]s",
			summarize(ignored), t.path("5", "6"), t.path("6", "5")))
	}
}

// summarize lists the first few names.
func summarize(names []string) string {
	const shown = 3
	text := escape(strings.Join(names[:min(len(names), shown)], ", "))
	if len(names) > shown {
		text += fmt.Sprintf(" and %d more", len(names)-shown)
	}
	return text
}
