package centrifugoconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// PublicKeyFile is the name under which the configuration expects Translation.PublicKey.
const PublicKeyFile = "centrifugo-token.pem"

// Translation is the result of Translate.
type Translation struct {
	YAML      string
	PublicKey string   // in PEM format; may be empty
	Notes     []string // one for each setting that was not translated exactly
}

// translation is a Translation in progress.
type translation struct {
	*source
	Translation
	edge, auth, centrifugo fields
	proxies                []*proxy
	namespaces, rules      []fields
	joinLeave              []string
}

// Translate translates the contents of a config.json.
func Translate(text []byte) (Translation, error) {
	s, err := parse(text)
	if err != nil {
		return Translation{}, err
	}
	t := &translation{source: s}
	t.centrifugo.add("tenant", "app")
	t.translateServer()
	t.translateLimits()
	t.translateTokens()
	t.translateAPI()
	t.translateLogin()
	t.translateChannels()
	t.translateRPC()
	for _, path := range t.unread() {
		t.note(path, "not translated")
	}
	t.YAML = t.format()
	return t.Translation, errors.Join(t.errs...)
}

func (t *translation) note(path, text string) {
	t.read[path] = true
	if line := strings.Trim(strconv.Quote(path), `"`) + ": " + text; !slices.Contains(t.Notes, line) {
		t.Notes = append(t.Notes, line)
	}
}

// noteIfSet adds a note for each of the settings that has a value, and reports whether there was one.
func (t *translation) noteIfSet(text string, paths ...string) (found bool) {
	for _, path := range paths {
		if t.isSet(path) {
			t.note(path, text)
			found = true
		}
	}
	return found
}

// plainOrigin matches the origins whose meaning is the same in both products.
var plainOrigin = regexp.MustCompile(`^(\*|null|file://|[a-z][a-z0-9+.-]*://(\*\.)?[a-z0-9_-]+(\.[a-z0-9_-]+)*(:\d+)?)$`)

func (t *translation) translateServer() {
	server, enabled := t.path("http_server.", ""), t.path(".enabled", "")
	host := t.text(server + "address")
	if t.noteIfSet("not translated, so the node listens only on 127.0.0.1; set edge.tls_cert_file or acme.domains, and then edge.listen",
		server+"tls"+enabled, server+"tls_autocert"+enabled) {
		host = "127.0.0.1"
	}
	if t.noteIfSet("hawser serves Centrifugo clients only over WebSocket, so the node listens only on 127.0.0.1", t.path("websocket.disabled", "websocket_disable")) {
		host = "127.0.0.1"
	}
	t.edge.add("listen", net.JoinHostPort(host, strconv.Itoa(cmp.Or(t.number(server+"port"), 8000))))
	path := t.path("client.", "") + "allowed_origins"
	var origins []string
	for i, origin := range t.list(path) {
		if plainOrigin.MatchString(origin) {
			origins = append(origins, origin)
		} else {
			t.note(fmt.Sprintf("%s[%d]", path, i), `left out; edge.origins accepts exact origins, "https://*.example.org" and "loopback"`)
		}
	}
	t.edge.add("origins", origins)
	t.flag("health" + enabled) // the endpoint is always available
}

func (t *translation) translateLimits() {
	client := t.path("client.", "client_")
	for _, l := range []struct {
		path      string
		into      *fields
		key, unit string
		low, high int
	}{
		{client + "channel_limit", &t.edge, "max_channels", "", 1, 10_000},
		{client + "connection_limit", &t.edge, "max_connections", "", 1, 10_000_000},
		{client + "user_connection_limit", &t.auth, "max_sessions_per_user", "", 1, 1_000_000},
		{t.path("websocket.", "websocket_") + "message_size_limit", &t.edge, "max_message_bytes", "B", 128, 64 << 10},
	} {
		if n := t.number(l.path); n >= l.low && n <= l.high {
			l.into.add(l.key, word(strconv.Itoa(n)+l.unit))
		} else if n != 0 {
			t.note(l.path, "not translated; see the setting "+l.key)
		}
	}
	t.noteIfSet("auth.max_sessions_per_user applies to the whole cluster and closes the oldest session", client+"user_connection_limit")
}

func (t *translation) translateTokens() {
	token := t.path("client.token.", "token_")
	if t.noteIfSet("hawser cannot apply this setting to tokens in Centrifugo's format, so the token keys are left out; "+
		"use the auth section, or set centrifugo.token_secret to do without it",
		token+"audience_regex", token+"issuer_regex", token+"user_id_claim", token+"jwks_public_endpoint",
		t.path("client.subscription_token.enabled", "separate_subscription_token_config")) {
		return
	}
	t.centrifugo.add("token_audience", t.text(token+"audience"))
	t.centrifugo.add("token_issuer", t.text(token+"issuer"))
	secret := t.text(token + "hmac_secret_key")
	t.centrifugo.add("token_secret", secret)
	if t.isV6 && secret != "" && !t.isSet(token+"hmac_previous_secret_key_valid_until") {
		t.centrifugo.add("token_previous_secret", t.text(token+"hmac_previous_secret_key"))
	}
	for _, path := range []string{token + "rsa_public_key", token + "ecdsa_public_key"} {
		if t.PublicKey == "" && t.isSet(path) {
			t.PublicKey = t.text(path)
			t.centrifugo.add("token_public_key_file", PublicKeyFile)
		}
	}
}

func (t *translation) translateAPI() {
	api, server := t.path("http_api.", "api_"), t.path("http_server.", "")
	key := t.text(api + "key")
	if t.flag(api + t.path("disabled", "disable")) {
		return
	}
	if t.flag(api+"external") || !t.noteIfSet("hawser serves /api on the client port, so the API key is left out; set centrifugo.api_key to accept that",
		server+"internal_port", server+"internal_address") {
		t.centrifugo.add("api_key", key)
	}
}

func (t *translation) translateLogin() {
	client := t.path("client.", "")
	allows, refuses := t.flag(client+"allow_anonymous_connect_without_token"), t.flag(client+"disallow_anonymous_connection_tokens")
	isGuardLost := !t.useClientProxy("connect")
	t.useClientProxy("refresh")
	switch {
	case allows && !refuses && !isGuardLost:
		t.centrifugo.add("anonymous", word("allow"))
	case allows:
		t.note(client+"allow_anonymous_connect_without_token", `not translated, because "centrifugo.anonymous: allow" would admit more clients than the original`)
	}
	if refuses {
		t.centrifugo.add("anonymous", word("refuse"))
	}
}
