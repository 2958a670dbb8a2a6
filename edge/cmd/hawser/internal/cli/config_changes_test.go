package cli

import (
	"os"
	"slices"
	"strings"
	"testing"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
)

// checkNotes runs "config check" on hawser.yml, and requires one note for each of the wanted texts.
func checkNotes(t *testing.T, environ string, want ...string) {
	t.Helper()
	r := run(strings.Fields(environ + " config check hawser.yml")...)
	if r.Code != command.ExitOK || r.Stdout != "hawser.yml: ok\n" {
		t.Fatalf("got %+v, want a valid file", r)
	}
	notes := strings.Split(r.Stderr, "hawser: note: ")[1:]
	if !slices.EqualFunc(notes, want, strings.Contains) {
		t.Errorf("got the notes %q, want %q", notes, want)
	}
	cfg, err := config.Load(config.Sources{Base: config.Default(), File: "hawser.yml"})
	if err != nil {
		t.Fatal(err)
	}
	for _, warning := range cfg.Warnings() {
		if slices.Contains(notes, warning+"\n") {
			t.Errorf("a node would log the note %q", warning)
		}
	}
}

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for name, text := range files {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
}

func TestCheckNamesClosedDefaults(t *testing.T) {
	const hook, rules = `hooks: {url: "https://app.example.org", connect: true}` + "\n", `channels: [{pattern: ">", subscribe: token}]` + "\n"
	t.Chdir(t.TempDir())
	for text, want := range map[string][]string{
		hook: {"subscribing needs a grant", "claims from the connect hook are dropped"},
		hook + rules + "auth: {app_claims: [role]}": nil,
		"auth: {allow_anonymous: true}":             nil,
	} {
		writeFiles(t, map[string]string{"hawser.yml": text})
		checkNotes(t, "", want...)
	}
}

func TestCheckNamesChanges(t *testing.T) {
	const (
		token    = "token_secret: hush, "
		watchers = token + "namespaces: [{name: chat, allow: [presence_for_subscriber]}]"
		presence = `{pattern: ">", subscribe: app, presence: true}`
		connect  = `{type: connect, url: "https://app.example.org"}`
		refresh  = `{type: refresh, url: "https://app.example.org"}`
		rpc      = `{type: rpc, url: "https://app.example.org"}`
		egress   = "HTTPS_PROXY=http://egress.example.org"
		joins    = `["chat"]: since 0.5.0, server-side subscriptions`
		guests   = `"user": ""`
		old      = "# Translated from a configuration of Centrifugo 6, without its environment variables and flags.\n"
	)
	for name, c := range map[string]struct {
		section, rules, other, environ, envFile string
		want                                    []string
	}{
		"only tokens":   {section: token, rules: `{pattern: ">", subscribe: token, presence: true}`},
		"complete list": {section: token + `namespaces: [{name: ""}]`, want: []string{"error 102"}},

		"joins":            {section: watchers, rules: presence, want: []string{joins}},
		"forced joins":     {section: watchers + `, force_push_join_leave: ["chat:*"]`, rules: presence},
		"other joins":      {section: watchers + `, force_push_join_leave: ["chat:a"]`, rules: presence, want: []string{joins}},
		"no permission":    {section: token + "namespaces: [{name: chat}]", rules: presence},
		"no presence":      {section: watchers, rules: `{pattern: "chat:*", subscribe: app}, ` + presence},
		"foreign presence": {section: watchers, rules: `{pattern: "news:*", subscribe: app, presence: true}`},
		"private joins": {
			section: watchers + `, force_push_join_leave: ["chat:*"]`,
			rules:   `{pattern: "chat:*", subscribe: app}, {pattern: "$chat:*", subscribe: token, presence: true}`,
			want:    []string{joins},
		},
		"presence only in namespaces": {
			section: token + `namespaces: [{name: "", allow: [presence_for_client]}]`,
			rules:   `{pattern: "news:*", subscribe: app, presence: true}, {pattern: ">", subscribe: app}`,
			want:    []string{"error 102"},
		},

		"publishers": {
			section: token + "namespaces: [{name: chat, allow: [publish_for_client]}, {name: news}]",
			rules:   `{pattern: ">", subscribe: app, publish: app}`,
			want:    []string{`["chat"]: since 0.5.0, a client's publication without data`},
		},

		"guests":               {section: token + "proxies: [" + rpc + "]", want: []string{guests}},
		"no guests":            {section: token + "anonymous: refuse, proxies: [" + rpc + "]"},
		"two ways to refresh":  {section: token + "anonymous: refuse, proxies: [" + refresh + "]", want: []string{"3501"}},
		"refresh, but no keys": {section: "proxies: [" + connect + ", " + refresh + "]", want: []string{guests}},

		"direct":             {section: "proxies: [" + connect + "]"},
		"HTTP proxy":         {section: "proxies: [" + connect + "]", environ: egress, want: []string{"HTTPS_PROXY"}},
		"proxy in node.env":  {section: "proxies: [" + connect + "]", envFile: strings.ToLower(egress), want: []string{"HTTPS_PROXY"}},
		"exempt from proxy":  {section: "proxies: [" + connect + "]", environ: egress + " NO_PROXY=example.org"},
		"old translation":    {section: token, other: old, want: []string{"edge.outbox_bytes"}},
		"with a large queue": {section: token, other: old + "edge: {outbox_bytes: 1MiB}"},
		"outbox": {
			section: token,
			other:   `outbox: {url: "postgres://db.example.org/shop", tenants: [app]}`,
			want:    []string{"hawser outbox take-over"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Chdir(t.TempDir())
			writeFiles(t, map[string]string{
				"hawser.yml": c.other + "\ncentrifugo: {tenant: app, " + c.section + "}\nchannels: [" + c.rules + "]",
				"node.env":   c.envFile,
			})
			checkNotes(t, c.environ, c.want...)
		})
	}
}

func TestNewTranslationHasNoNotes(t *testing.T) {
	t.Chdir(t.TempDir())
	writeFiles(t, map[string]string{"config.yaml": `
client: {token: {hmac_secret_key: hush}, proxy: {refresh: {enabled: true, endpoint: "https://app.example.org"}}}
channel:
  namespaces: [{name: chat, presence: true, allow_presence_for_client: true, allow_publish_for_client: true}]`})
	translation := run("config", "starter", "--from-centrifugo", "config.yaml").Stdout
	writeFiles(t, map[string]string{"hawser.yml": translation})
	checkNotes(t, "")

	_, withoutHeading, _ := strings.Cut(translation, "\n")
	writeFiles(t, map[string]string{"hawser.yml": withoutHeading})
	checkNotes(t, "", "error 102", "joins and leaves", "error 107", `"user": ""`, "3501")
}
