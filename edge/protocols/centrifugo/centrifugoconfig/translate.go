package centrifugoconfig

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strconv"

	weborigin "hawser/proto/origin"
	"hawser/proto/support/secret"
)

// PublicKeyFile is the name under which the configuration expects Translation.PublicKey.
const PublicKeyFile = "centrifugo-token.pem"

// BlockerPrefix starts each note about a setting that can stop an application.
const BlockerPrefix = "ACTION NEEDED: "

// Translation is the result of Translate.
type Translation struct {
	YAML      string
	PublicKey string   // in PEM format; may be empty
	Notes     []string // one for each setting that was not translated exactly; those with BlockerPrefix come first
}

// translation is a Translation in progress.
type translation struct {
	*source
	Translation
	blockers                     []string
	edge, auth, nats, centrifugo fields
	applications                 fields
	proxies                      []*proxy
	namespaces, rules            []fields
	joinLeave                    []string
	omitsTokenKeys               bool // a note already tells the user how to set up tokens
}

// Translate reads and translates a deployment. The caller must validate the result, which can
// be incomplete. For example, the deployment may have no secret.
func Translate(d Deployment) (Translation, error) {
	in, err := d.read()
	if err != nil {
		return Translation{}, err
	}
	version, err := in.chooseVersion()
	if err != nil {
		return Translation{}, err
	}
	t := &translation{source: newSource(in, version == 6)}
	t.noteOtherVersions(in)
	for _, text := range in.notes {
		t.addBlocker(text)
	}
	t.centrifugo.add("tenant", "app")
	t.translateServer()
	t.translateLimits()
	t.translateTokens()
	t.translateAPI()
	t.translateLogin()
	t.translateChannels()
	t.fitRules()
	t.reserveStorage()
	t.translateRPC()
	t.noteUnsupported()
	t.blockUndefined()
	for _, path := range slices.Concat(t.unread(), t.unusedVariables()) {
		t.note(path, "not translated")
	}
	t.Notes = slices.Concat(t.blockers, t.Notes)
	t.YAML = t.format()
	return t.Translation, errors.Join(t.errs...)
}

// escape keeps a name on one line, so that it cannot end a comment.
func escape(name string) string {
	quoted := strconv.Quote(name)
	return quoted[1 : len(quoted)-1]
}

func appendOnce(lines []string, line string) []string {
	if slices.Contains(lines, line) {
		return lines
	}
	return append(lines, line)
}

func (t *translation) note(path, text string) {
	t.read[path] = true
	t.Notes = appendOnce(t.Notes, escape(t.nameOf(path))+": "+text)
}

// block adds a note about a setting that can stop an application. The text must name the remedy.
func (t *translation) block(path, text string) {
	t.read[path] = true
	t.addBlocker(escape(t.nameOf(path)) + ": " + text)
}

func (t *translation) addBlocker(line string) {
	t.blockers = appendOnce(t.blockers, BlockerPrefix+line)
}

// noteIfSet adds a note for each of the settings that has a value, and reports whether there was one.
func (t *translation) noteIfSet(text string, paths ...string) bool {
	return t.reportIfSet(t.note, text, paths)
}

// blockIfSet is like noteIfSet for settings that can stop an application.
func (t *translation) blockIfSet(text string, paths ...string) bool {
	return t.reportIfSet(t.block, text, paths)
}

func (t *translation) reportIfSet(report func(path, text string), text string, paths []string) (found bool) {
	for _, path := range paths {
		if t.isSet(path) {
			report(path, text)
			found = true
		}
	}
	return found
}

// plainOrigin matches the origins whose meaning is the same in both products.
var plainOrigin = regexp.MustCompile(
	`^(\*|null|file://|[a-z][a-z0-9+.-]*://(\*\.)?[a-z0-9_-]+(\.[a-z0-9_-]+)*(:\d+)?)$`,
)

// loopbackOrigin matches the patterns for any port of the visitor's machine.
var loopbackOrigin = regexp.MustCompile(`^(https?://)?(localhost|127\.0\.0\.1):?\*$`)

func (t *translation) translateServer() {
	server, enabled := t.path("http_server.", ""), t.path(".enabled", "")
	host := t.text(server + "address")
	usesTLS := t.blockIfSet("not translated, so the node listens only on 127.0.0.1; "+
		"set edge.tls_cert_file and edge.tls_key_file, or acme.domains, and then edge.listen",
		server+"tls"+enabled, server+"tls_autocert"+enabled)
	disablesWebSocket := t.blockIfSet("hawser serves Centrifugo clients only over WebSocket, "+
		"so the node listens only on 127.0.0.1; set edge.listen to accept that",
		t.path("websocket.disabled", "websocket_disable"))
	if usesTLS || disablesWebSocket {
		host = "127.0.0.1"
	}
	t.edge.add("listen", net.JoinHostPort(host, strconv.Itoa(t.clientPort())))
	path := t.path("client.", "") + "allowed_origins"
	var origins []string
	for i, origin := range t.list(path) {
		if _, err := weborigin.ParseRule(origin); err == nil && plainOrigin.MatchString(origin) {
			origins = append(origins, origin)
		} else {
			t.block(fmt.Sprintf("%s[%d]", t.nameOf(path), i),
				fmt.Sprintf("%q was left out, so such pages cannot connect; %s", origin, originRemedy(origin)))
		}
	}
	t.edge.add("origins", origins)
	t.ignore("health" + enabled) // the endpoint is always available
}

func (t *translation) clientPort() int {
	return cmp.Or(t.number(t.path("http_server.", "")+"port"), 8000)
}

// originRemedy returns the advice for an origin that edge.origins cannot express.
func originRemedy(origin string) string {
	if loopbackOrigin.MatchString(origin) {
		return `add "loopback" to edge.origins, which allows every port of the visitor's own machine`
	}
	return `add each origin to edge.origins, in lower case and without a path, ` +
		`as in "https://app.example.org" or "https://*.example.org"`
}

// blockTokenKeys reports whether the token keys must be left out. If so, it adds the notes.
func (t *translation) blockTokenKeys(token string) bool {
	usesJWKS := t.blockIfSet(`not translated, so clients cannot log in with tokens; `+
		`set auth.jwks_url to this URL, auth.audience to the tokens' "aud" claim, `+
		`auth.issuer to their "iss" claim, and auth.tenant to "app". `+
		`The tokens then need a user, "aud" and "exp", their "channels", "subs" and "info" claims are ignored, `+
		`and subscription tokens in Centrifugo's format fail, so use a subscribe proxy instead`,
		token+"jwks_public_endpoint")
	isRestricted := false
	for _, claim := range []string{"audience", "issuer"} {
		remedy := "replace it with " + token + claim + " and the exact value in your tokens, and translate again"
		if usesJWKS {
			remedy = "list each accepted value in auth." + claim
		}
		if t.blockIfSet("hawser compares only exact values, so the token keys are left out; "+remedy,
			token+claim+"_regex") {
			isRestricted = true
		}
	}
	hasSecondKey := t.blockIfSet("hawser verifies both kinds of token with the same keys, so the keys are left out; "+
		"sign subscription tokens like connection tokens, remove this setting, and translate again",
		t.path("client.subscription_token.enabled", "separate_subscription_token_config"))
	return usesJWKS || isRestricted || hasSecondKey
}

// translateUserClaim also applies if the keys are left out, so that no remedy turns the users into guests.
func (t *translation) translateUserClaim(path string) {
	if claim := t.text(path); claim != "" && claim != "sub" {
		t.auth.add("user_claim", claim)
		t.note(path, "tokens without this claim are rejected; to admit a guest, set the claim to an empty string")
	}
}

func (t *translation) translateTokens() {
	token := t.path("client.token.", "token_")
	t.translateUserClaim(token + "user_id_claim")
	t.omitsTokenKeys = t.blockTokenKeys(token)
	if t.omitsTokenKeys {
		return
	}
	t.centrifugo.add("token_audience", t.text(token+"audience"))
	t.centrifugo.add("token_issuer", t.text(token+"issuer"))
	secret := t.secret(token + "hmac_secret_key")
	t.centrifugo.add("token_secret", secret)
	if t.isV6 && secret != "" && !t.isSet(token+"hmac_previous_secret_key_valid_until") {
		t.centrifugo.add("token_previous_secret", t.secret(token+"hmac_previous_secret_key"))
	}
	paths := []string{token + "rsa_public_key", token + "ecdsa_public_key"}
	if t.isV6 {
		paths = append(paths, token+"ed25519_public_key")
	}
	chosen := ""
	for _, path := range paths {
		key := t.secret(path)
		switch {
		case key == "":
		case t.PublicKey != "":
			t.block(path, "hawser accepts only one public key for these tokens, and uses "+escape(t.nameOf(chosen))+
				"; sign all tokens with that key")
		default:
			t.PublicKey, chosen = key, path
			t.centrifugo.add("token_public_key_file", PublicKeyFile)
		}
	}
}

// secret returns a credential, unless it is a placeholder, which anyone who has the file could use.
func (t *translation) secret(path string) string {
	text := t.text(path)
	if secret.IsPlaceholder(text) {
		t.block(path, "left out, because the value is a placeholder; set "+t.variableOf(path)+
			" to the real value, and translate again")
		return ""
	}
	return text
}

func (t *translation) translateAPI() {
	api := t.path("http_api.", "api_")
	key := t.secret(api + "key")
	if t.flag(api + t.path("disabled", "disable")) {
		return
	}
	isInsecure := t.blockIfSet(
		"hawser always requires an API key; set centrifugo.api_key, and make the backend send it in X-API-Key",
		api+"insecure",
	)
	if !isInsecure && !t.isSet(api+"key") {
		t.block(api+"key", "not set, so the backend cannot call the HTTP API; set "+t.variableOf(api+"key")+
			" and translate again, or set centrifugo.api_key")
	}
	t.centrifugo.add("api_key", key)
	if !t.flag(api + "external") {
		t.translateInternalPort()
	}
}

// translateInternalPort keeps the API on its own address. As in Centrifugo, the host and the port
// default to those for clients.
func (t *translation) translateInternalPort() {
	server, enabled := t.path("http_server.", ""), t.path(".enabled", "")
	clientHost, clientPort := t.text(server+"address"), t.clientPort()
	host := cmp.Or(t.text(server+"internal_address"), clientHost)
	port := cmp.Or(t.number(server+"internal_port"), clientPort)
	if host == clientHost && port == clientPort {
		return
	}
	withTLS := []string{server + "internal_tls" + enabled}
	if !t.flag(server + "tls_external") {
		withTLS = append(withTLS, server+"tls"+enabled, server+"tls_autocert"+enabled)
	}
	if t.blockIfSet("not translated, so the API listens only on 127.0.0.1; "+
		"set applications.tls_cert_file and applications.tls_key_file, and then applications.listen", withTLS...) {
		host = "127.0.0.1"
	}
	t.applications.add("listen", net.JoinHostPort(host, strconv.Itoa(port)))
	t.centrifugo.add("internal_api", true)
}

func (t *translation) translateLogin() {
	client := t.path("client.", "")
	allows := t.flag(client + "allow_anonymous_connect_without_token")
	refuses := t.flag(client + "disallow_anonymous_connection_tokens")
	isGuardLost := !t.useClientProxy("connect")
	hasLogin := len(t.proxies) > 0 || t.centrifugo.has("token_secret") || t.PublicKey != ""
	t.useClientProxy("refresh")
	isInsecure := t.flag(t.path("client.", "client_") + "insecure")
	reliesOnInsecureMode := isInsecure && !hasLogin
	wantsGuests := allows || reliesOnInsecureMode
	admitsGuests := wantsGuests && !refuses && !isGuardLost
	switch {
	case admitsGuests:
		t.centrifugo.add("anonymous", word("allow"))
	case allows:
		t.block(client+"allow_anonymous_connect_without_token",
			`not translated, so clients need a token; `+
				`set "centrifugo.anonymous: allow" to admit more clients than the original`)
	}
	if refuses {
		t.centrifugo.add("anonymous", word("refuse"))
	}
	if isInsecure {
		t.noteInsecureMode(admitsGuests)
	}
	needsSecret := !hasLogin && !admitsGuests && !t.omitsTokenKeys
	if secret := t.path("client.token.", "token_") + "hmac_secret_key"; needsSecret && !t.isSet(secret) {
		t.block(secret, "not set, and clients have no other way to log in; set "+t.variableOf(secret)+
			" or add --centrifugo-env, and translate again, or set centrifugo.token_secret")
	}
}

func (t *translation) noteInsecureMode(admitsGuests bool) {
	remedy := `add "subscribe_for_client", "subscribe_for_anonymous" and the other permissions that clients need ` +
		`to "allow" in centrifugo.namespaces`
	if !admitsGuests {
		remedy = `set "centrifugo.anonymous: allow" for clients without a token, and ` + remedy
	}
	t.block(t.path("client.", "client_")+"insecure",
		"hawser has no insecure mode, so it checks all permissions; "+remedy+
			`. To let clients publish, also add "publish: app, publish_to: channel" to the rules`)
}
