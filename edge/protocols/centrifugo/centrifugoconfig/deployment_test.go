package centrifugoconfig

import (
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

const (
	file5 = `{"token_hmac_secret_key":"file","api_key":"file","namespaces":[{"name":"my-chat","channel_regex":"^a","presence":true},{"name":"old"}]}`
	file6 = `{"client":{"token":{"hmac_secret_key":"file"}},"http_api":{"key":"file"},
		"channel":{"namespaces":[{"name":"my-chat","channel_regex":"^a","presence":true},{"name":"old"}]}}`
)

func TestFormats(t *testing.T) {
	const (
		inYAML = "token_hmac_secret_key: file\napi_key: file\nnamespaces:\n  - {name: my-chat, channel_regex: " +
			"^a, Presence: yes}\n  - name: old\n"
		inTOML = "token_hmac_secret_key = 'file'\napi_key = 'file'\n" +
			"[[namespaces]]\nname = 'my-chat'\nchannel_regex = '^a'\npresence = true\n[[namespaces]]\nname = 'old'\n"
	)
	want := mustTranslate(t, Deployment{File: writeFile(t, "config.json", file5)})
	for name, text := range map[string]string{
		"a.yaml": inYAML,
		"a.yml":  file5,
		"a.toml": inTOML,
		"yaml":   inYAML,
		"toml":   inTOML,
		"json":   file5,
	} {
		if got := mustTranslate(t, Deployment{File: writeFile(t, name, text)}); got.YAML != want.YAML {
			t.Errorf("%s: got\n%s\nwant\n%s", name, got.YAML, want.YAML)
		}
	}
	for name, text := range map[string]string{
		"a.json": "{\n\"a\": hush}",
		"a.yaml": "a: 1\nb: hush: 2",
		"a.toml": "a = 1\nb = hush",
	} {
		_, err := Translate(Deployment{File: writeFile(t, name, text)})
		if err == nil || !strings.Contains(err.Error(), "(line 2)") || strings.Contains(err.Error(), "hush") {
			t.Errorf("%s: got %v, want the line and no value", name, err)
		}
	}
}

func TestVariables(t *testing.T) {
	// The variables are separated by "|" and lack their prefix.
	for name, c := range map[string]struct{ file, variables, want, unwanted, note string }{
		"version 5": {
			file:      file5,
			variables: "TOKEN_HMAC_SECRET_KEY=env|API_KEY=|PORT=0x50|TLS=false|ALLOWED_ORIGINS=http://a.org  http://b.org",
			want:      `token_secret: "env"|api_key: "file"|":80"|["http://a.org", "http://b.org"]`,
		},
		"version 6": {
			file:      file6,
			variables: "CLIENT_TOKEN_HMAC_SECRET_KEY=env|CLIENT_TOKEN_AUDIENCE=me|HTTP_SERVER_PORT=80|CLIENT_ALLOWED_ORIGINS=* null",
			want:      `token_secret: "env"|token_audience: "me"|":80"|["*", "null"]`,
		},
		"no file": {variables: "CLIENT_TOKEN_HMAC_SECRET_KEY=env|HTTP_API_KEY=key|CHANNEL_WITHOUT_NAMESPACE_PRESENCE=1",
			want: `api_key: "key"|">", subscribe: app, presence: true`},
		"a list replaces that of version 5": {
			file:      file5,
			variables: `NAMESPACES=[{"name":"new"}]`,
			want:      `{name: "new"}`,
			unwanted:  "old|presence",
		},
		"an item inherits in version 6": {
			file:      file6,
			variables: `CHANNEL_NAMESPACES=[{"name":"new","presence":false}]`,
			want:      `{name: "new", channel_regex: "^a"}`,
			unwanted:  "old|presence",
		},
		"options of named items": {
			file:      file6,
			variables: "CHANNEL_NAMESPACES=one two|CHANNEL_NAMESPACES_MY_CHAT_PRESENCE=false|CHANNEL_NAMESPACES_TWO_ALLOW_SUBSCRIBE_FOR_CLIENT=true",
			want:      `{name: "old"}|{name: "one"}|{name: "two", allow: ["subscribe_for_client"]}`,
			unwanted:  "presence",
		},
		"no named items in version 5": {
			file:      file5,
			variables: "NAMESPACES_OLD_ALLOW_SUBSCRIBE_FOR_CLIENT=true",
			unwanted:  "for_client",
			note:      "NAMESPACES_OLD",
		},
		"named proxy": {
			file: file6,
			variables: `PROXIES=p|PROXIES_P_ENDPOINT=http://a/p|RPC_WITHOUT_NAMESPACE_PROXY_ENABLED=true|RPC_WITHOUT_NAMESPACE_PROXY_NAME=p|` +
				`PROXIES_P_HTTP_STATIC_HEADERS={"x-key":"a ${CENTRIFUGO_VAR_KEY}"}|VAR_KEY=b`,
			want: `"http://a/p"|["X-Key: a b"]`,
		},
		"headers as a list": {
			file:      `{"client":{"proxy":{"connect":{"enabled":true,"http":{"static_headers":[{"key":"A","value":"${CENTRIFUGO_VAR_A}"}]}}}}}`,
			variables: "CLIENT_PROXY_CONNECT_ENDPOINT=http://a/c|VAR_A=1|HTTP_API_KEY=key",
			want:      `["A: 1"]`,
		},
		"references in every string": {
			file: `{"client":{"allowed_origins":["https://${CENTRIFUGO_VAR_SITE}"],"token":{"hmac_secret_key":"${CENTRIFUGO_VAR_KEY}"},` +
				`"proxy":{"connect":{"enabled":true,"endpoint":"http://a/${CENTRIFUGO_VAR_PATH}"}}}}`,
			variables: "VAR_SITE=a.org|VAR_KEY=hush|VAR_PATH=c|HTTP_API_KEY=key",
			want:      `["https://a.org"]|token_secret: "hush"|"http://a/c"`,
		},
		"a reference that is not set": {
			file:      `{"client":{"proxy":{"connect":{"enabled":true,"endpoint":"http://a/${CENTRIFUGO_VAR_PATH}"}}}}`,
			variables: "HTTP_API_KEY=key",
			note:      "client.proxy.connect.endpoint: ${CENTRIFUGO_VAR_PATH} is not set",
		},
		"a restriction closes": {
			file:      file6,
			variables: "CHANNEL_PRIVATE_PREFIX=hush",
			unwanted:  "subscribe: app",
			note:      "CENTRIFUGO_CHANNEL_PRIVATE_PREFIX",
		},
		"a variable of version 5": {
			file:      file6,
			variables: "API_KEY=hush|ALLOW_SUBSCRIBE_FOR_CLIENT=true",
			unwanted:  "hush|for_client",
			note:      "belong to Centrifugo 5",
		},
		"a variable of the backend": {file: file5, variables: "URL=hush", note: "CENTRIFUGO_URL: not translated"},
	} {
		t.Run(name, func(t *testing.T) {
			d := Deployment{
				Environ: strings.Split("PORT=1|CENTRIFUGO_"+strings.ReplaceAll(c.variables, "|", "|CENTRIFUGO_"), "|"),
			}
			if c.file != "" {
				d.File = writeFile(t, "config.json", c.file)
			}
			got := mustTranslate(t, d)
			wantSettings(t, got, c.want, c.unwanted)
			wantNote(t, got, c.note)
		})
	}
}

func TestEd25519Key(t *testing.T) {
	got, err := Translate(Deployment{File: writeFile(t, "config.json",
		`{"client":{"token":{"ed25519_public_key":"the key"}},"http_api":{"key":"key"}}`)})
	if err != nil || got.PublicKey != "the key" {
		t.Fatalf("got the key %q and the error %v", got.PublicKey, err)
	}
	wantSettings(t, got, `token_public_key_file: "`+PublicKeyFile, "")
	wantNote(t, got, "")
}

func TestVariableFile(t *testing.T) {
	const name = "CENTRIFUGO_API_KEY"
	for text, want := range map[string]string{
		name + "=a#b # comment\r\n":                      `"a#b"`,
		"# " + name + "=no\nexport " + name + " = 'a$B'": `"a$B"`,
		name + `="a \"b\" \$C" # comment`:                `"a \"b\" $C"`,
		name + "='a\nB=c'\n":                             `"a\nB=c"`,
		"A=1\n" + name + "=$A${A}${OUTER}":               `"11"`,
		name + "=pa$1word":                               `"paword"`,
		name + "=pa$$word":                               `"pa$$word"`,
		name + "=pa$word":                                `"pa$word"`,
		name + `="a\tb"`:                                 `"atb"`,
		name + ": a":                                     `"a"`,
		name + "=a\nCENTRIFUGO_ADMIN_SECRET=${UNSET}":    `"a"`,
		"A=1\x00" + name + "='a' #$B\x00":                `"'a' #$B"`,
	} {
		got := mustTranslate(t, Deployment{
			File:         writeFile(t, "config.json", file5),
			VariableFile: writeFile(t, "env", text),
			Environ:      []string{"OUTER=2"},
		})
		wantSettings(t, got, "api_key: "+want+"\n", "")
	}
	got := mustTranslate(t, Deployment{
		File:         writeFile(t, "config.json", file5),
		VariableFile: writeFile(t, "env", name+"=a"),
		Environ:      []string{name + "=b"},
	})
	wantSettings(t, got, `api_key: "b"`, "")
}

func TestAmbiguousVariable(t *testing.T) {
	for value, note := range map[string]string{"hush$1": "CENTRIFUGO_API_KEY: read as Centrifugo", "'hush$1'": ""} {
		d := Deployment{File: writeFile(t, "c.json", file5)}
		d.VariableFile = writeFile(t, ".env", "CENTRIFUGO_API_KEY="+value)
		wantNote(t, mustTranslate(t, d), note)
	}
}

func TestComposeEnv(t *testing.T) {
	got := parseComposeEnv("A=1\nB=$A${OUTER}${C:-${A}}${A:+x}${C+y}$$\nD='a$B' # c\nE=\"\\$A\"",
		splitVariables([]string{"OUTER=2"}))
	want := variables{"A": {value: "1"}, "B": {value: "121x$"}, "D": {value: "a$B"}, "E": {value: "$A"}}
	if !maps.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestCompose(t *testing.T) {
	path := writeFile(t, "compose.yml", `
x-shared: &shared
  CENTRIFUGO_CHANNEL_WITHOUT_NAMESPACE_PRESENCE: true
services:
  backend:
    environment: [CENTRIFUGO_CLIENT_TOKEN_ISSUER=backend]
  realtime:
    image: centrifugo/centrifugo:${TAG:-v6.1}
    command: sh -c "centrifugo -p 9000 --health.enabled"
    env_file: [server.env, {path: absent.env, required: false}]
    environment:
      <<: *shared
      CENTRIFUGO_CLIENT_TOKEN_HMAC_SECRET_KEY: ${SECRET:?required}
      CENTRIFUGO_CLIENT_TOKEN_AUDIENCE:
      CENTRIFUGO_HTTP_SERVER_PORT: 1
`)
	for name, text := range map[string]string{
		".env":       "SECRET=dot",
		"server.env": "CENTRIFUGO_HTTP_API_KEY=key\nCENTRIFUGO_CLIENT_TOKEN_HMAC_SECRET_KEY=old",
	} {
		if err := os.WriteFile(filepath.Join(filepath.Dir(path), name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	got := mustTranslate(t, Deployment{
		VariableFile: path,
		Environ:      []string{"CENTRIFUGO_CLIENT_TOKEN_AUDIENCE=me", "CENTRIFUGO_CLIENT_TOKEN_ISSUER=shell"},
	})
	wantSettings(t, got,
		`":9000"|token_secret: "dot"|token_audience: "me"|api_key: "key"|presence: true`, "token_issuer")
	wantNote(t, got, "")
}

func TestVersions(t *testing.T) {
	const mixed = `{"proxy_connect_endpoint":"http://a/c","http_api":{"key":"hush"}}`
	for name, c := range map[string]struct {
		file          string
		version       int
		readAs, first string
	}{
		"version 3": {
			file:   `{"token_hmac_secret_key":"hush","namespaces":[{"name":"aa","recover":false}]}`,
			readAs: "5",
			first:  "Centrifugo 3",
		},
		"stated version": {
			file:    mixed,
			version: 5,
			readAs:  "5",
			first:   "http_api.key: the settings are a mixture",
		},
		"a leftover of 5": {
			file:   `{"client":{"token":{"hmac_secret_key":"hush"}},"namespaces":[{"name":"aa"}]}`,
			readAs: "6",
			first:  "mixture",
		},
		"the same secret twice": {
			file:   `{"client":{"token":{"hmac_secret_key":"hush"}},"token_hmac_secret_key":"hush"}`,
			readAs: "6",
			first:  "mixture",
		},
	} {
		got := mustTranslate(t, Deployment{File: writeFile(t, "config.json", c.file), Version: c.version})
		if !strings.Contains(got.YAML, "rules of Centrifugo "+c.readAs) || !strings.Contains(got.Notes[0], c.first) {
			t.Errorf("%s: want version %s and %q in the first note of\n%s", name, c.readAs, c.first, got.YAML)
		}
	}
}

func TestRefusedDeployments(t *testing.T) {
	const compose = "services:\n  centrifugo:\n    "
	for _, c := range []struct{ file, variables, want string }{
		{
			file: `{"proxy_connect_endpoint":"http://a/c","http_api":{"key":"hush"}}`,
			want: "Centrifugo 5 (proxy_connect_endpoint) and Centrifugo 6 (http_api.key)",
		},
		{file: `{"client":{"token":{"hmac_secret_key":"hush"}},"token_hmac_secret_key":"other"}`, want: "mixture"},
		{file: `{"pid_file":"hush"}`, want: "--centrifugo-version"},
		{file: `{"services":{"centrifugo":{}}}`, want: "--centrifugo-env"},
		{variables: "CENTRIFUGO_TOKEN_HMAC_SECRET_KEY=hush\nCENTRIFUGO_HTTP_API_KEY=hush", want: "mixture"},
		{variables: compose + "image: centrifugo/centrifugo:v3.2", want: "runs Centrifugo 3"},
		{variables: compose + "command: centrifugo -c a.json", want: "--from-centrifugo"},
		{variables: compose + "volumes: [./conf:/centrifugo]", want: "--from-centrifugo"},
		{variables: compose + "extends: base", want: "docker compose config"},
		{variables: compose + "env_file: absent.env", want: "absent.env"},
		{variables: "services: {web: {image: nginx}}", want: "no service"},
		{file: file5, variables: "data:\n  CENTRIFUGO_API_KEY: hush", want: "NAME=value"},
		{
			file:      file5,
			variables: "CENTRIFUGO_TOKEN_AUDIENCE=${UNSET}",
			want:      "CENTRIFUGO_TOKEN_AUDIENCE refers to a variable",
		},
		{file: file5, variables: "CENTRIFUGO_API_KEY='hush", want: "closing quote"},
		{file: file5, variables: "CENTRIFUGO_NAMESPACES=hush", want: `"CENTRIFUGO_NAMESPACES" must be a JSON list`},
		{
			file:      file6,
			variables: "CENTRIFUGO_CLIENT_INSECURE=hush",
			want:      `"CENTRIFUGO_CLIENT_INSECURE" must be true or false`,
		},
	} {
		var d Deployment
		if c.file != "" {
			d.File = writeFile(t, "config.json", c.file)
		}
		if c.variables != "" {
			d.VariableFile = writeFile(t, "variables", c.variables)
		}
		_, err := Translate(d)
		if err == nil || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), "hush") {
			t.Errorf("got %v, want %q and no value", err, c.want)
		}
	}
}
