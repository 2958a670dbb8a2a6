package centrifugoconfig

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"hawser/edge/node/config"
)

func TestTranslate(t *testing.T) {
	const (
		v5   = `"token_hmac_secret_key":"hush",`
		v6   = `"client.token.hmac_secret_key":"hush",`
		open = `"allow_subscribe_for_client":true,"allow_publish_for_client":true`
	)
	// The texts in "want" and "unwanted" are separated by "|".
	for name, c := range map[string]struct{ settings, want, unwanted, note string }{
		"version 5": {settings: v5 + `"api_key":"k","port":"9000","allowed_origins":["https://*.a.org","http://localhost:*"],"proxy_http_headers":["Cookie"],
			"proxy_connect_endpoint":"http://u:p@app/c","proxy_rpc_endpoint":"http://app/r","proxy_subscribe_endpoint":"http://app/s","proxy_subscribe_timeout":"2s",
			"proxy_static_http_headers":{"X-Key":"a, b"},"proxy_http_status_code_transforms":[{"status_code":403,"to_error":{"code":103,"message":"no way"}}],
			"namespaces":[{"name":"aa","proxy_subscribe":true},{"name":"bb","Proxy_Subscribe":"true","history_size":3,"history_ttl":"1h"}]`,
			want: `":9000"|api_key: "k"|["https://*.a.org"]|"http://app/c"|["Authorization: Basic dTpw", "X-Key: a, b"]|headers: ["Cookie"]|type: rpc|timeout: 2s|` +
				`namespaces: ["aa", "bb"]|"403 error 103 no way"|"$bb:*", subscribe: app, class: history, history_messages: 3, history_age: 1h`,
			note: "allowed_origins[1]"},
		"granular mode": {settings: `"granular_proxy_mode":true,"connect_proxy_name":"p","proxies":[{"name":"p","endpoint":"http://app/p","binary_encoding":true}],
			"publish_proxy_name":"p","rpc_namespaces":[{"name":"cart","rpc_proxy_name":"p"}]`,
			want: `type: connect|type: publish|namespaces: [""]|namespaces: ["cart"]|binary: true|publish: app`},
		"personal channel":        {settings: v5 + `"user_subscribe_to_personal":true,"token_issuer":"i"`, want: `personal_prefix: "#"|token_issuer: "i"`},
		"limits":                  {settings: v5 + `"client_channel_limit":5,"websocket_message_size_limit":1000`, want: "max_channels: 5|max_message_bytes: 1000B"},
		"old keys in version 6":   {settings: v6 + open, unwanted: "for_client", note: "allow_subscribe_for_client"},
		"gRPC proxy":              {settings: v5 + open + `,"proxy_subscribe":true,"proxy_subscribe_endpoint":"grpc://a:1","proxy_publish":true`, unwanted: "for_client|publish: app", note: "proxy_subscribe_endpoint"},
		"gRPC connect proxy":      {settings: v5 + `"allow_anonymous_connect_without_token":true,"proxy_connect_endpoint":"a:1"`, unwanted: "anonymous", note: "allow_anonymous"},
		"stream proxy":            {settings: v5 + open + `,"proxy_subscribe_stream":true`, want: "subscribe: refuse", unwanted: "for_client", note: "proxy_subscribe_stream"},
		"expression":              {settings: v6 + `"channel":{"without_namespace":{` + open + `,"subscribe_cel":"hush"}}`, unwanted: "subscribe: app", note: "subscribe_cel"},
		"other private prefix":    {settings: v5 + open + `,"channel_private_prefix":"private-"`, unwanted: "subscribe: app", note: "channel_private_prefix"},
		"audience":                {settings: v5 + `"token_audience_regex":"a","allow_anonymous_connect_without_token":true`, want: "anonymous: allow", unwanted: "token_secret", note: "token_audience"},
		"internal port":           {settings: v5 + `"api_key":"hush","internal_port":9000`, unwanted: "api_key", note: "internal_port"},
		"TLS":                     {settings: v6 + `"http_server":{"tls":{"enabled":true,"key_pem":"hush"}}`, want: "127.0.0.1:8000", note: "tls.key_pem"},
		"short history":           {settings: v5 + `"history_size":1,"history_ttl":"30s","force_recovery":true`, unwanted: "class: history", note: "history_ttl"},
		"insecure mode":           {settings: v5 + `"client_insecure":true,"disallow_anonymous_connection_tokens":true`, want: "anonymous: refuse", unwanted: "allow", note: "client_insecure"},
		"a key with a line break": {settings: v5 + `"x\nauth: {allow_anonymous: true} #":1`, unwanted: "auth", note: "not translated"},
	} {
		t.Run(name, func(t *testing.T) {
			got, err := Translate([]byte("{" + c.settings + "}"))
			file := filepath.Join(t.TempDir(), "hawser.yml")
			if err != nil || os.WriteFile(file, []byte(got.YAML), 0o600) != nil {
				t.Fatal(err)
			}
			if _, err := config.Load(config.Sources{Base: config.Default(), File: file}); err != nil {
				t.Errorf("%v in\n%s", err, got.YAML)
			}
			settings := strings.SplitN(got.YAML, "\n", len(got.Notes)+2)[len(got.Notes)+1]
			for texts, want := range map[string]bool{c.want: true, c.unwanted: false} {
				for text := range strings.SplitSeq(texts, "|") {
					if text != "" && strings.Contains(settings, text) != want {
						t.Errorf("the presence of %s must be %v in\n%s", text, want, settings)
					}
				}
			}
			if notes := strings.Join(got.Notes, "\n"); !strings.Contains(notes, c.note) || c.note == "" && notes != "" || strings.Contains(notes, "hush") {
				t.Errorf("got the notes %q, want %q and no value", notes, c.note)
			}
		})
	}
}

func TestInvalidInput(t *testing.T) {
	for _, text := range []string{"", "null", "[]", "port: 1", "{}{}", `{"namespaces":"[]"}`, `{"namespaces":[1]}`, `{"namespaces":[{"name":"*"}]}`,
		`{"namespaces":[{"name":"aa"},{"name":"aa"}]}`, `{"proxy_subscribe":"yes"}`, `{"proxy_subscribe":{"a":1}}`, `{"channel_regex":"("}`,
		`{"history_ttl":300}`, `{"presence":true,"Presence":false}`} {
		if _, err := Translate([]byte(text)); err == nil {
			t.Errorf("%q was accepted", text)
		}
	}
}
