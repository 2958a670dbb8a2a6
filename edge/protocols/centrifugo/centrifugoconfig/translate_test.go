package centrifugoconfig

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/node/config"
)

func TestTranslate(t *testing.T) {
	const (
		v5   = `"token_hmac_secret_key":"hush","api_key":"hush",`
		v6   = `"client.token.hmac_secret_key":"hush","http_api":{"key":"hush"},`
		open = `"allow_subscribe_for_client":true,"allow_publish_for_client":true`
	)
	// The texts in "want" and "unwanted" are separated by "|".
	for name, c := range map[string]struct{ settings, want, unwanted, note string }{
		"version 5": {
			settings: v5 +
				`"port":"9000","allowed_origins":["https://*.a.org","http://localhost:*"],"proxy_http_headers":["Cookie"],
			"proxy_connect_endpoint":"http://u:p@app/c","proxy_rpc_endpoint":"http://app/r","proxy_subscribe_endpoint":"http://app/s","proxy_subscribe_timeout":"2s",
			"proxy_static_http_headers":{"X-Key":"a, b"},"proxy_http_status_code_transforms":[{"status_code":403,"to_error":{"code":103,"message":"no way"}}],
			"namespaces":[{"name":"aa","proxy_subscribe":true},{"name":"bb","Proxy_Subscribe":"true","history_size":3,"history_ttl":"1h"}]`,
			want: `":9000"|api_key: "hush"|["https://*.a.org"]|"http://app/c"|["Authorization: Basic dTpw", "X-Key: a, b"]|headers: ["Cookie"]|type: rpc|timeout: 2s|` +
				`namespaces: ["aa", "bb"]|"403 error 103 no way"|"$bb:*", subscribe: app, class: history, history_messages: 3, history_age: 1h`,
			note: `allowed_origins[1]: "http://localhost:*" was left out, so such pages cannot connect; add "loopback"`,
		},
		"granular mode": {
			settings: `"api_disable":true,"granular_proxy_mode":true,"connect_proxy_name":"p","proxies":[{"name":"p","endpoint":"http://app/p","binary_encoding":true}],
			"publish_proxy_name":"p","rpc_namespaces":[{"name":"cart","rpc_proxy_name":"p"}]`,
			want: `type: connect|type: publish|namespaces: [""]|namespaces: ["cart"]|binary: true|publish: app`,
		},
		"personal channel": {
			settings: v5 + `"user_subscribe_to_personal":true,"token_issuer":"i"`,
			want:     `personal_prefix: "#"|token_issuer: "i"`,
		},
		"limits": {
			settings: v5 + `"client_channel_limit":5,"websocket_message_size_limit":1000`,
			want:     "max_channels: 5|max_message_bytes: 1000B",
		},
		"old keys in version 6": {settings: v6 + open, unwanted: "for_client", note: "allow_subscribe_for_client"},
		"gRPC proxy": {
			settings: v5 + open +
				`,"proxy_subscribe":true,"proxy_subscribe_endpoint":"grpc://a:1","proxy_publish":true`,
			unwanted: "for_client|publish: app",
			note:     "proxy_subscribe_endpoint",
		},
		"gRPC connect proxy": {
			settings: v5 + `"allow_anonymous_connect_without_token":true,"proxy_connect_endpoint":"a:1"`,
			unwanted: "anonymous",
			note:     "allow_anonymous",
		},
		"stream proxy": {
			settings: v5 + open + `,"proxy_subscribe_stream":true`,
			want:     "subscribe: refuse",
			unwanted: "for_client",
			note:     "proxy_subscribe_stream",
		},
		"expression": {
			settings: v6 + `"channel":{"without_namespace":{` + open + `,"subscribe_cel":"hush"}}`,
			unwanted: "subscribe: app",
			note:     "subscribe_cel",
		},
		"other private prefix": {
			settings: v5 + open + `,"channel_private_prefix":"private-"`,
			unwanted: "subscribe: app",
			note:     "channel_private_prefix",
		},
		"audience": {
			settings: v5 + `"token_audience_regex":"a","allow_anonymous_connect_without_token":true`,
			want:     "anonymous: allow",
			unwanted: "token_secret",
			note:     "token_audience",
		},
		"internal port": {
			settings: v5 + `"internal_port":9000,"address":"10.0.0.1"`,
			want:     "applications:\n  listen: \"10.0.0.1:9000\"|api_key|internal_api: true",
		},
		"internal port with TLS": {
			settings: v6 + `"http_server":{"internal_port":9000,"internal_tls":{"enabled":true}}`,
			want:     `":8000"|"127.0.0.1:9000"|internal_api: true`,
			note:     "applications.tls_cert_file",
		},
		"external API": {
			settings: v5 + `"internal_port":9000,"api_external":true`,
			unwanted: "applications|internal_api",
			note:     "internal_port",
		},
		"user claim": {
			settings: v6 + `"client.token.user_id_claim":"user_id"`,
			want:     `user_claim: "user_id"|token_secret`,
			note:     "without this claim",
		},
		"TLS": {
			settings: v6 + `"http_server":{"tls":{"enabled":true,"key_pem":"hush"}}`,
			want:     "127.0.0.1:8000",
			note:     "tls.key_pem",
		},
		"short history": {
			settings: v5 + `"history_size":1,"history_ttl":"30s","force_recovery":true`,
			want:     "history_age: 2m",
			note:     "history_ttl",
		},
		"insecure mode": {
			settings: v5 + `"client_insecure":true,"disallow_anonymous_connection_tokens":true`,
			want:     "anonymous: refuse",
			unwanted: "allow",
			note:     "client_insecure",
		},
		"invalid header name": {
			settings: v5 + `"proxy_connect_endpoint":"http://a/c","proxy_http_headers":["Cookie","a b"]`,
			want:     `["Cookie"]`,
			note:     "item 2",
		},
		"WebSocket origin": {
			settings: v5 + `"allowed_origins":["ws://a.org"]`,
			unwanted: "origins",
			note:     `"ws://a.org" was left out, so such pages cannot connect; add each origin`,
		},
		"origins in one string": {
			settings: v6 + `"client":{"allowed_origins":"http://a.org http://b.org"}`,
			unwanted: "origins",
			note:     "allowed_origins[0]",
		},
		"insecure without a login": {
			settings: `"client_insecure":true`,
			want:     "anonymous: allow",
			unwanted: "for_client",
			note:     "subscribe_for_anonymous",
		},
		"placeholder": {
			settings: v5 + `"token_rsa_public_key":"${hush}"`,
			unwanted: "public_key",
			note:     "CENTRIFUGO_TOKEN_RSA_PUBLIC_KEY",
		},
		"a key with a line break": {
			settings: v5 + `"x\nauth: {allow_anonymous: true} #":1`,
			unwanted: "auth",
			note:     "not translated",
		},
	} {
		t.Run(name, func(t *testing.T) {
			got := mustTranslate(t, Deployment{File: writeFile(t, "config.json", "{"+c.settings+"}")})
			wantSettings(t, got, c.want, c.unwanted)
			wantNote(t, got, c.note)
		})
	}
}

func TestLimits(t *testing.T) {
	const (
		v5 = `"token_hmac_secret_key":"hush","api_key":"hush"`
		v6 = `"client.token.hmac_secret_key":"hush","http_api.key":"hush"`
	)
	for _, c := range []struct{ settings, want, unwanted, note string }{
		{settings: v6, want: "outbox_bytes: 1MiB", unwanted: "max_"},
		{settings: v6 + `,"client.queue_max_size":100000`, want: "outbox_bytes: 100000B"},
		{
			settings: v5 + `,"client_queue_max_size":1`,
			want:     "outbox_bytes: 64KiB",
			note:     "edge.outbox_bytes was set to 65536",
		},
		{settings: v5 + `,"client_queue_max_size":2000000000`, want: "outbox_bytes: 256MiB", note: "out of range"},
		{
			settings: v5 + `,"client_queue_max_size":1,"websocket_message_size_limit":1`,
			want:     "max_message_bytes: 128B|outbox_bytes: 4KiB",
			note:     "out of range",
		},
		{
			settings: v6 + `,"websocket.message_size_limit":524288`,
			want:     "max_message_bytes: 512KiB|outbox_bytes: 1MiB",
		},
		{
			settings: v6 + `,"websocket.message_size_limit":2000000000`,
			want:     "max_message_bytes: 64MiB|outbox_bytes: 64MiB",
			note:     "out of range",
		},
		{
			settings: v6 + `,"client.channel_limit":100000`,
			want:     "max_channels: 10000\n",
			note:     "100000 is out of range, so edge.max_channels was set to 10000",
		},
		{settings: v6 + `,"client.channel_limit":-1`, want: "max_channels: 10000\n", note: "no limit"},
		{settings: v6 + `,"client.connection_limit":20000000`, want: "max_connections: 10000000", note: "out of range"},
		{
			settings: v6 + `,"client.user_connection_limit":2000000`,
			want:     "max_sessions_per_user: 1000000",
			note:     "out of range",
		},
		{
			settings: v6 + `,"client.subscribe_to_user_personal_channel":{"enabled":true,"single_connection":true}`,
			want:     "max_sessions_per_user: 1\n",
		},
		{
			settings: v5 +
				`,"user_subscribe_to_personal":true,"user_personal_single_connection":true,"client_user_connection_limit":5`,
			want: "max_sessions_per_user: 1\n",
			note: "oldest",
		},
		{settings: v5 + `,"user_personal_single_connection":true`, unwanted: "max_sessions_per_user"},
		{
			settings: v5 + `,"proxy_rpc_endpoint":"http://app/r","proxy_rpc_timeout":"600s"`,
			want:     "timeout: 1m",
			note:     "proxy_rpc_timeout: 10m0s is out of range",
		},
		{
			settings: v5 + `,"history_size":200000,"history_ttl":"1s","force_recovery":true`,
			want:     "history_messages: 100000,",
			note:     "history_size: 200000",
		},
		{settings: v5 + `,"history_size":1,"history_ttl":"1000h"`, want: "history_age: 720h", note: "history_ttl"},
	} {
		got := mustTranslate(t, Deployment{File: writeFile(t, "config.json", "{"+c.settings+"}")})
		wantSettings(t, got, c.want, c.unwanted)
		wantNote(t, got, c.note)
	}
}

func TestJWKSNote(t *testing.T) {
	got, err := Translate(Deployment{
		File: writeFile(t, "config.json",
			`{"api_key":"hush","token_jwks_public_endpoint":"https://id.example/hush","token_issuer_regex":"a"}`),
	})
	if err != nil || strings.Contains(got.YAML, "secret") {
		t.Fatalf("got %v, want no advice to set a secret in\n%s", err, got.YAML)
	}
	for _, text := range []string{
		"auth.jwks_url", "auth.audience", "auth.tenant", `"channels"`, "subscription tokens",
	} {
		wantNote(t, got, text)
	}
	got.YAML += `auth: {jwks_url: "https://id.example/keys", audience: a, issuer: i, tenant: app}`
	if _, err := load(got); err != nil {
		t.Errorf("a node refuses the note's remedy: %v", err)
	}
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func load(got Translation) (config.Config, error) {
	return config.Load(config.Sources{
		Base:          config.Default(),
		File:          "hawser.yml",
		Input:         strings.NewReader(got.YAML),
		WithoutStored: true,
	})
}

// mustTranslate also requires a node to accept the result.
func mustTranslate(t *testing.T, d Deployment) Translation {
	t.Helper()
	got, err := Translate(d)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := load(got); err != nil {
		t.Fatalf("%v in\n%s", err, got.YAML)
	}
	return got
}

// wantSettings checks the result without its notes. The texts in each argument are separated by "|".
func wantSettings(t *testing.T, got Translation, wanted, unwanted string) {
	t.Helper()
	settings := strings.SplitN(got.YAML, "\n", len(got.Notes)+2)[len(got.Notes)+1]
	for texts, want := range map[string]bool{wanted: true, unwanted: false} {
		for text := range strings.SplitSeq(texts, "|") {
			if text != "" && strings.Contains(settings, text) != want {
				t.Errorf("the presence of %s must be %v in\n%s", text, want, settings)
			}
		}
	}
}

// wantNote requires a note that contains the text, or no notes if the text is empty.
func wantNote(t *testing.T, got Translation, text string) {
	t.Helper()
	notes := strings.Join(got.Notes, "\n")
	hasUnwantedNotes := text == "" && notes != ""
	if !strings.Contains(notes, text) || hasUnwantedNotes || strings.Contains(notes, "hush") {
		t.Errorf("got the notes %q, want %q and no value", notes, text)
	}
}

func TestBlockersComeFirst(t *testing.T) {
	got := mustTranslate(t, Deployment{
		File: writeFile(t, "config.json",
			`{"admin":{"enabled":true},"sse":{"enabled":true},"http_api":{"insecure":true},
		"client":{"insecure":true,"token":{"hmac_secret_key":"hush"}},"consumers":[{"name":"off","type":"kafka","kafka":{"topics":["a"]}},
		{"name":"db","enabled":true,"type":"postgresql","postgresql":{"dsn":"hush","outbox_table_name":"outbox"}}]}`),
	})
	remedies := []string{"centrifugo.api_key", "centrifugo.anonymous: allow", "WebSocket", "outbox.url"}
	if len(got.Notes) != len(remedies)+1 || got.Notes[len(remedies)] != "admin.enabled: not translated" {
		t.Fatalf("got %q, want one note for each feature, and the harmless note last", got.Notes)
	}
	for i, remedy := range remedies {
		if !strings.HasPrefix(got.Notes[i], BlockerPrefix) || !strings.Contains(got.Notes[i], remedy) {
			t.Errorf("got %q, want a blocker that names %s", got.Notes[i], remedy)
		}
	}
}

func TestManyNamespaces(t *testing.T) {
	const history = `,"history_size":10,"history_ttl":"1h"`
	for _, c := range []struct {
		count                         int
		options, want, unwanted, note string
	}{
		{count: 15, options: history, unwanted: "max_store"},
		{count: 20, options: history, want: "max_store", note: "nats.max_store"},
		{count: 127, options: history, want: `"$n126:*", subscribe: app, class: history`, note: "nats.max_store"},
		{
			count:   130,
			options: history,
			want:    `"n129:*", subscribe: app, class: history|{pattern: "$*", subscribe: app}`,
			note:    "256 rules",
		},
		{
			count:    400,
			options:  `,"allow_subscribe_for_client":true`,
			want:     `{name: "n399", allow: ["subscribe_for_client"]}`,
			unwanted: "n399:*",
		},
	} {
		got := mustTranslate(t, withNamespaces(t, c.count, c.options))
		wantSettings(t, got, c.want, c.unwanted)
		wantNote(t, got, c.note)
	}
	got, err := Translate(withNamespaces(t, 130, `,"proxy_subscribe_stream":true`))
	if err != nil || strings.Count(got.YAML, "subscribe: refuse") != 2*130 {
		t.Errorf("got %v, want the limit to open no closed namespace in\n%s", err, got.YAML)
	}
}

func withNamespaces(t *testing.T, count int, options string) Deployment {
	var namespaces []string
	for i := range count {
		namespaces = append(namespaces, fmt.Sprintf(`{"name":"n%d"%s}`, i, options))
	}
	return Deployment{
		File: writeFile(t, "config.json",
			`{"token_hmac_secret_key":"hush","api_key":"hush","namespaces":[`+strings.Join(namespaces, ",")+`]}`),
	}
}

func TestInvalidInput(t *testing.T) {
	for _, text := range []string{
		"", "null", "[]", "port: 1", "{}{}", `{"channel":{"namespaces":"[]"}}`, `{"namespaces":[1]}`,
		`{"namespaces":[{"name":"*"}]}`, `{"namespaces":[{"name":"aa"},{"name":"aa"}]}`, `{"proxy_subscribe":"yes"}`,
		`{"proxy_subscribe":{"a":1}}`, `{"channel_regex":"("}`, `{"history_ttl":300}`,
		`{"presence":true,"Presence":false}`,
	} {
		_, err := Translate(Deployment{
			File:    writeFile(t, "config.json", text),
			Version: 5 + strings.Count(text, `"channel"`),
		})
		if err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
