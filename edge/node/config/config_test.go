package config

import (
	"bytes"
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"
)

var rewrite = flag.Bool("rewrite", false, "regenerate the configuration reference")

const (
	goodSecret  = "0123456789abcdef0123456789abcdef"
	otherSecret = "fedcba9876543210fedcba9876543210"
)

// good returns a minimal valid Config.
func good() Config {
	c := Default()
	c.Auth.HMACSecret = goodSecret
	return c
}

func writeFile(t *testing.T, name, text string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestDefaultsAreGoodButForAKey(t *testing.T) {
	err := Default().Validate()
	if err == nil || !strings.Contains(err.Error(), "no client could connect") || strings.Contains(err.Error(), "\n") {
		t.Errorf("default: got %v, want the missing key and nothing else", err)
	}
	if err := good().Validate(); err != nil {
		t.Errorf("default with a key: %v", err)
	}
	if got := good().Warnings(); len(got) != 0 {
		t.Errorf("default with a key: warnings %q", got)
	}
	dev := Dev()
	if err := dev.Validate(); err != nil {
		t.Errorf("dev: %v", err)
	}
	if err := CheckDev(dev); err != nil {
		t.Errorf("dev: %v", err)
	}
}

// TestPrecedence sets the same keys in several sources and verifies which source wins. It
// also covers a secret and its _file key.
func TestPrecedence(t *testing.T) {
	file := writeFile(t, "hawser.yml", `
edge: {listen: "127.0.0.1:1", ping_interval: 11s, max_message_bytes: 1KiB}
auth: {hmac_secret: `+goodSecret+`}
`)
	secretFile := writeFile(t, "secret", otherSecret+"\n")
	for _, test := range []struct {
		name    string
		environ []string
		flags   map[string]string
		listen  string
		secret  Secret
	}{
		{"file over default", nil, nil, "127.0.0.1:1", goodSecret},
		{"environment over file", []string{"HAWSER_EDGE_LISTEN=127.0.0.1:2"}, nil, "127.0.0.1:2", goodSecret},
		{"flag over environment", []string{"HAWSER_EDGE_LISTEN=127.0.0.1:2"},
			map[string]string{"edge.listen": "127.0.0.1:3"}, "127.0.0.1:3", goodSecret},
		{"empty environment counts as not set", []string{"HAWSER_EDGE_LISTEN="}, nil, "127.0.0.1:1", goodSecret},
		{"a _file in the environment over the secret in the file",
			[]string{"HAWSER_AUTH_HMAC_SECRET_FILE=" + secretFile}, nil, "127.0.0.1:1", otherSecret},
		{"a secret flag over a _file in the environment", []string{"HAWSER_AUTH_HMAC_SECRET_FILE=/nowhere"},
			map[string]string{"auth.hmac_secret": otherSecret}, "127.0.0.1:1", otherSecret},
		{"other variables are not read", []string{"PATH=/bin", "HAWSER=1", "HAWSER_CONFIG=x"}, nil, "127.0.0.1:1", goodSecret},
	} {
		t.Run(test.name, func(t *testing.T) {
			c, err := Load(Sources{Base: Default(), File: file, Environ: test.environ, Flags: test.flags})
			if err != nil {
				t.Fatal(err)
			}
			if c.Edge.Listen != test.listen || c.Auth.HMACSecret != test.secret {
				t.Errorf("got listen %s, secret %q; want %s, %q", c.Edge.Listen, c.Auth.HMACSecret.Reveal(), test.listen, test.secret.Reveal())
			}
			if c.Edge.PingInterval != 11*time.Second || c.Edge.MaxMessageBytes != KiB || c.Edge.PongTimeout != 10*time.Second {
				t.Errorf("got %v, %v, %v; want 11s and 1KiB from the file, 10s by default", c.Edge.PingInterval, c.Edge.MaxMessageBytes, c.Edge.PongTimeout)
			}
		})
	}
}

// TestEveryKeyInEverySource verifies that the default of every key survives a round trip
// through the file, the environment and the flags.
func TestEveryKeyInEverySource(t *testing.T) {
	var defaults bytes.Buffer
	if err := WriteDefaults(&defaults); err != nil {
		t.Fatal(err)
	}
	flags, environ := map[string]string{}, []string{}
	for _, k := range Keys(Default()) {
		flags[k.Path] = k.Default
		environ = append(environ, k.Env+"="+k.Default)
	}
	delete(flags, "auth.hmac_secret")
	base := Config{Auth: Auth{HMACSecret: goodSecret}}
	for name, s := range map[string]Sources{
		"file":        {Base: base, File: writeFile(t, "hawser.yml", defaults.String()), Flags: map[string]string{"auth.hmac_secret": goodSecret}},
		"environment": {Base: base, Environ: environ},
		"flags":       {Base: base, Flags: flags},
	} {
		got, err := Load(s)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		want := good()
		want.Channels[0].IsDefault = false // each source spells out the default rule
		if !reflect.DeepEqual(got, want) {
			t.Errorf("%s:\n got %+v\nwant %+v", name, got, want)
		}
	}
}

func TestLists(t *testing.T) {
	want := []string{"https://a.example", "https://b.example"}
	file := writeFile(t, "hawser.yml", "edge:\n  origins: &o [https://a.example, https://b.example]\nnats:\n  routes: *o\n  cluster_name: c\n  cluster_listen: 127.0.0.1:0\n")
	c, err := Load(Sources{Base: good(), File: file, Flags: map[string]string{"nats.routes": "nats://a:1, nats://b:2"}})
	if err != nil {
		t.Fatal(err)
	}
	if !reflect.DeepEqual(c.Edge.Origins, want) || !reflect.DeepEqual(c.NATS.Routes, []string{"nats://a:1", "nats://b:2"}) {
		t.Errorf("got %q and %q", c.Edge.Origins, c.NATS.Routes)
	}
}

func TestChannelRules(t *testing.T) {
	const oneLine = `[{pattern: "chat.*", subscribe: allow, publish: token, publish_to: channel}, {pattern: news, subscribe: token, publish: allow}]`
	want := []ChannelRule{
		{Pattern: "chat.*", Subscribe: Allow, Publish: ByToken, PublishTo: ToChannel},
		{Pattern: "news", Subscribe: ByToken, Publish: Allow, PublishTo: ToApp},
	}
	for name, s := range map[string]Sources{
		"file":        {Base: good(), File: writeFile(t, "hawser.yml", "channels: "+oneLine)},
		"environment": {Base: good(), Environ: []string{"HAWSER_CHANNELS=" + oneLine}},
		"flag":        {Base: good(), Flags: map[string]string{"channels": oneLine}},
	} {
		c, err := Load(s)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if !reflect.DeepEqual(c.Channels, want) {
			t.Errorf("%s: got %+v", name, c.Channels)
		}
	}
}

// TestRefusedFiles verifies that the error for each common mistake in the file gives the
// location and the fix.
func TestRefusedFiles(t *testing.T) {
	secretFile := writeFile(t, "secret", goodSecret)
	emptyFile := writeFile(t, "empty", "\n")
	for name, test := range map[string]struct{ text, want string }{
		"unknown key":            {"edge:\n  listen: :80\n  ping_intervall: 3s", `hawser.yml:3: unknown key "edge.ping_intervall" (did you mean "edge.ping_interval"?)`},
		"key of other section":   {"edge:\n  hmac_secret: x", `hawser.yml:2: unknown key "edge.hmac_secret" (did you mean "auth.hmac_secret"?)`},
		"unknown, nothing near":  {"edge:\n  turbo: 1", `hawser.yml:2: unknown key "edge.turbo"`},
		"unknown section":        {"\negde: {}", `hawser.yml:2: unknown section "egde" (did you mean "edge"?)`},
		"key twice":              {"edge:\n  listen: :1\n  listen: :2", `hawser.yml:3: duplicate key "listen" (first set on line 2)`},
		"section is a list":      {"edge: [1]", "hawser.yml:1: section edge: expected key: value pairs, found a list"},
		"file is a text":         {"hello", "hawser.yml:1: the file: expected key: value pairs, found a single value"},
		"two documents":          {"edge: {}\n---\nedge: {}", "hawser.yml: the file contains a second YAML document; remove the --- separator and merge the two documents"},
		"not YAML":               {"edge: [\n", "hawser.yml: yaml: line 1:"},
		"tab":                    {"edge:\n\tlisten: x", "hawser.yml: yaml: line 2: found character that cannot start any token"},
		"code page":              {"# gr\xf6\xdfe\nedge: {}", "hawser.yml cannot be decoded (encoding: invalid UTF-8)"},
		"no-break space":         {"edge:\n  listen:\u00a0x\n  demo: true", "hawser.yml: yaml: line 3: mapping values are not allowed"},
		"code block":             {"```yaml\nedge: {}\n```", "hawser.yml:1: has a value that starts with `"},
		"no unit":                {"edge:\n  ping_interval: 25", `hawser.yml:2: edge.ping_interval: "25": must be a duration with a unit, such as 250ms, 10s, 2m or 24h`},
		"days":                   {"journal:\n  age: 7d", `hawser.yml:2: journal.age: "7d": days are not supported as a unit; use 168h instead`},
		"key with an extra word": {"edge:\n  allowed_origins: []", `hawser.yml:2: unknown key "edge.allowed_origins" (did you mean "edge.origins"?)`},
		"not a size":             {"edge:\n  max_message_bytes: 64KB", `hawser.yml:2: edge.max_message_bytes: "64KB": must be a size such as 65536, 64KiB or 1MiB`},
		"size overflows":         {"nats:\n  max_store: 9999999PiB", `hawser.yml:2: nats.max_store: "9999999PiB": must be a size such as 65536`},
		"not a number":           {"edge:\n  shards: many", `hawser.yml:2: edge.shards: "many": must be a whole number`},
		"not a bool":             {"admin:\n  pprof: yes", `hawser.yml:2: admin.pprof: "yes": must be true or false`},
		"no value":               {"edge:\n  listen:", `hawser.yml:2: edge.listen: missing value: specify a value, use "" for an empty value, or remove`},
		"no list":                {"nats:\n  routes:", "hawser.yml:2: nats.routes: expected a list such as [a, b], found an empty"},
		"list of lists":          {"nats:\n  routes: [[a]]", "hawser.yml:2: nats.routes: expected a list of strings, but an item is a"},
		"mapping for text":       {"edge:\n  listen: {host: a}", "hawser.yml:2: edge.listen: expected a single value, found a mapping"},
		"variable":               {"auth:\n  hmac_secret: ${SECRET}", "hawser.yml:2: auth.hmac_secret: ${SECRET} is not expanded in this file; set the environment variable HAWSER_AUTH_HMAC_SECRET instead"},
		"secret and its file":    {"auth:\n  hmac_secret: x\n  hmac_secret_file: " + secretFile, "hawser.yml:3: auth.hmac_secret and auth.hmac_secret_file are both set; remove one of them"},
		"secret file missing":    {"auth:\n  hmac_secret_file: /nowhere/secret", "hawser.yml:2: auth.hmac_secret_file: open /nowhere/secret: no such file"},
		"secret file empty":      {"auth:\n  hmac_secret_file: " + emptyFile, "is empty"},
		"word with a slip":       {"node:\n  log_level: inof", `hawser.yml:2: node.log_level inof: must be debug, info, warn or error (did you mean "info"?)`},
		"channels is nothing":    {"channels:", "hawser.yml:1: channels: expected a list of rules, found an empty"},
		"rule is a text":         {"channels:\n  - news", "hawser.yml:1: channels[0]: expected a mapping with the keys \"pattern\" and \"subscribe\", found a single value"},
		"rule key":               {"channels:\n  - pattern: a\n    subscibe: allow", `hawser.yml:3: channels[0]: unknown key "subscibe" (did you mean "subscribe"?)`},
		"rule key twice":         {"channels:\n  - pattern: a\n    pattern: b", `hawser.yml:3: channels[0]: duplicate key "pattern"`},
		"rule without value":     {"channels:\n  - pattern:\n", "hawser.yml:2: channels[0]: pattern: missing value: specify a value, use"},
		"rule word":              {"channels:\n  - pattern: a\n    subscribe: allow\n    publish: everyone", "hawser.yml:4: channels[0].publish everyone: must be allow, token, user, subscriber, app or refuse"},
		"rule without a word":    {"channels:\n  - pattern: a", `hawser.yml:2: channels[0].subscribe "": must be allow, token, user, app or refuse`},
		"rule never reached":     {"channels:\n  - {pattern: '>', subscribe: allow}\n  - {pattern: news, subscribe: refuse}", "hawser.yml:3: channels[1].pattern news: must come before channels[0] (>), which already matches the same channels"},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", test.text)})
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got:  %v\nwant: …%s…", err, test.want)
			}
		})
	}
}

// TestRefusedOutsideFiles verifies the errors for mistakes in environment variables and
// flags.
func TestRefusedOutsideFiles(t *testing.T) {
	for name, test := range map[string]struct {
		sources Sources
		want    string
	}{
		"unknown variable": {Sources{Environ: []string{"HAWSER_EGDE_LISTEN=x"}}, `HAWSER_EGDE_LISTEN: unknown environment variable (did you mean "HAWSER_EDGE_LISTEN"?)`},
		"bad variable":     {Sources{Environ: []string{"HAWSER_EDGE_SHARDS=x"}}, `HAWSER_EDGE_SHARDS: edge.shards: "x": must be a whole number`},
		"out of range":     {Sources{Environ: []string{"HAWSER_EDGE_SHARDS=-1"}}, "HAWSER_EDGE_SHARDS: edge.shards -1: must be between 0 and 1024"},
		"unknown flag":     {Sources{Flags: map[string]string{"edge.liste": "x"}}, `--edge.liste: unknown flag (did you mean "edge.listen"?)`},
		"bad flag":         {Sources{Flags: map[string]string{"edge.close_timeout": "x"}}, `--edge.close_timeout: "x": must be a duration with a unit`},
		"rules":            {Sources{Environ: []string{"HAWSER_CHANNELS=chat"}}, "HAWSER_CHANNELS: channels: expected a list of rules, found"},
		"no rules":         {Sources{Environ: []string{"HAWSER_CHANNELS={"}}, `expected a list such as [{pattern: "news.>", subscribe: allow}]`},
		"rule by line":     {Sources{Flags: map[string]string{"channels": `[{pattern: "a*b", subscribe: allow}]`}}, "--channels[0].pattern a*b: must be a channel pattern"},
		"missing file":     {Sources{File: "/nowhere/hawser.yml"}, "configuration file: open /nowhere/hawser.yml"},
	} {
		t.Run(name, func(t *testing.T) {
			test.sources.Base = good()
			_, err := Load(test.sources)
			if err == nil || !strings.Contains(err.Error(), test.want) {
				t.Errorf("got:  %v\nwant: …%s…", err, test.want)
			}
		})
	}
}

// TestAllProblemsAtOnce verifies that Load reports all problems in a file, not just the
// first.
func TestAllProblemsAtOnce(t *testing.T) {
	file := writeFile(t, "hawser.yml", "edge:\n  listn: a\n  shards: b\nnatz: {}\n")
	_, err := Load(Sources{Base: good(), File: file})
	if got := strings.Count(fmt.Sprint(err), "hawser.yml:"); got != 3 {
		t.Errorf("got %d problems, want 3:\n%v", got, err)
	}
}

func TestEmptyFilesAndSections(t *testing.T) {
	for _, text := range []string{"", "# nothing\n", "edge:\n  # listen: :80\nauth:\n", "---\n"} {
		c, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", text)})
		if err != nil || !reflect.DeepEqual(c, good()) {
			t.Errorf("%q: got %v, %+v", text, err, c)
		}
	}
}

// TestEveryRange verifies that keys reject values above and below their range, and values
// outside their enumeration.
func TestEveryRange(t *testing.T) {
	tagged := 0
	for _, k := range Keys(Default()) {
		if k.Accepts == "" || k.Type == typeRules {
			continue
		}
		tagged++
		field := reflect.TypeFor[Config]().FieldByIndex(k.index)
		low, high, isRange := strings.Cut(field.Tag.Get("range"), "..")
		if !isRange {
			wantBad(t, k, func(v reflect.Value) { v.SetString("nonsense") })
			continue
		}
		wantBad(t, k, func(v reflect.Value) { v.SetInt(parseRangeBound(low, v.Type()) - 1) })
		wantBad(t, k, func(v reflect.Value) { v.SetInt(parseRangeBound(high, v.Type()) + 1) })
	}
	if tagged < 25 {
		t.Errorf("only %d keys have a range or words", tagged)
	}
}

// wantBad makes one key invalid and expects an error that names the key, the value and the
// accepted range.
func wantBad(t *testing.T, k Key, breakIt func(reflect.Value)) {
	t.Helper()
	c := good()
	v := reflect.ValueOf(&c).Elem().FieldByIndex(k.index)
	breakIt(v)
	accepted := k.Accepts
	if low, high, isRange := strings.Cut(accepted, " to "); isRange {
		accepted = "between " + low + " and " + high
	}
	want := fmt.Sprintf("%s %s: must be %s", k.Path, format(v), accepted)
	if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("%s = %s: got %v, want %s", k.Path, format(v), err, want)
	}
}

// TestCheck violates each validation rule that is not expressed by a struct tag.
func TestCheck(t *testing.T) {
	rule := func(r ChannelRule) func(*Config) {
		return func(c *Config) { c.Channels = []ChannelRule{r} }
	}
	for want, breakIt := range map[string]func(*Config){
		"node.id web 1: must consist of at most 64 letters":                                      func(c *Config) { c.Node.ID = "web 1" },
		"node.id " + strings.Repeat("x", 65):                                                     func(c *Config) { c.Node.ID = strings.Repeat("x", 65) },
		`node.data_dir "": must not be empty`:                                                    func(c *Config) { c.Node.DataDir = "" },
		"edge.origins example.org: must be scheme://host[:port]":                                 func(c *Config) { c.Edge.Origins = []string{"example.org"} },
		"edge.origins https://a/: must be https://a without a path":                              func(c *Config) { c.Edge.Origins = []string{"https://a/"} },
		`edge.origins https://a.*: must be "*" for any origin, loopback`:                         func(c *Config) { c.Edge.Origins = []string{"https://a.*"} },
		"edge.pong_timeout 25s: must be less than edge.ping_interval (25s)":                      func(c *Config) { c.Edge.PongTimeout = c.Edge.PingInterval },
		"edge.balancer_timeout 30s: must be greater than edge.ping_interval":                     func(c *Config) { c.Edge.BalancerTimeout = 30 * time.Second },
		"nats.rpc_timeout 1m: must be less than edge.ping_interval":                              func(c *Config) { c.NATS.RPCTimeout = time.Minute },
		"edge.proxy_protocol_from lb.example.org: must be an IP address such as":                 func(c *Config) { c.Edge.ProxyProtocolFrom = []string{"lb.example.org"} },
		"edge.forwarded_from 10.0.0.0/33: must be an IP address such as":                         func(c *Config) { c.Edge.ForwardedFrom = []string{"10.0.0.1", "10.0.0.0/33"} },
		"edge.max_frame_bytes 65KiB: must not exceed edge.max_message_bytes (64KiB)":             func(c *Config) { c.Edge.MaxFrameBytes = 65 * KiB },
		"edge.outbox_bytes 32KiB: must be at least edge.max_message_bytes (64KiB)":               func(c *Config) { c.Edge.OutboxBytes = 32 * KiB },
		"edge.outbox_total_bytes 128KiB: must be at least edge.outbox_bytes (256KiB)":            func(c *Config) { c.Edge.OutboxTotalBytes = 128 * KiB },
		"edge.hot_total_bytes 512KiB: must be at least edge.hot_bytes (1MiB)":                    func(c *Config) { c.Edge.HotTotalBytes = 512 * KiB },
		"edge.http3 on: requires edge.tls_cert_file or acme.domains, because TLS":                func(c *Config) { c.Edge.HTTP3 = "on" },
		"edge.http2 on: requires edge.tls_cert_file or acme.domains, because browsers":           func(c *Config) { c.Edge.HTTP2 = "on" },
		"edge.tls_tickets cluster: requires edge.tls_cert_file or acme.domains; a load balancer": func(c *Config) { c.Edge.TLSTickets = ClusterTickets },
		"paths[0].path /kiosk: must consist of slash-separated segments":                         func(c *Config) { c.Paths = []PathRule{{Path: "/kiosk"}} },
		"paths[0].channels a*b: must be a channel name or a pattern":                             func(c *Config) { c.Paths = []PathRule{{Path: "kiosk", Channels: []string{"a*b"}}} },
		"paths[1].path kiosk: must come before paths[0] (>), which":                              func(c *Config) { c.Paths = []PathRule{{Path: ">"}, {Path: "kiosk"}} },
		"paths[1].path kiosk/42: must come before paths[0] (kiosk/*), which":                     func(c *Config) { c.Paths = []PathRule{{Path: "kiosk/*"}, {Path: "kiosk/42"}} },
		`edge.tls_key_file "": required because edge.tls_cert_file is set`:                       func(c *Config) { c.Edge.TLSCertFile = "a" },
		`edge.tls_cert_file "": required because edge.tls_key_file is set`:                       func(c *Config) { c.Edge.TLSKeyFile = "a" },
		"edge.listen 8080: must be host:port, such as 127.0.0.1:8080":                            func(c *Config) { c.Edge.Listen = "8080" },
		"edge.listen :http: must be host:port, such as 127.0.0.1:8080":                           func(c *Config) { c.Edge.Listen = ":http" },
		"edge.listen :70000: must be host:port, such as 127.0.0.1:8080":                          func(c *Config) { c.Edge.Listen = ":70000" },
		`admin.listen "": must be host:port, such as 127.0.0.1:8080`:                             func(c *Config) { c.Admin.Listen = "" },
		"admin.listen 127.0.0.1:8080: address is already used by edge.listen":                    func(c *Config) { c.Admin.Listen = c.Edge.Listen },
		"auth.hmac_secret [hidden]: must be at least 32 bytes long, but is only":                 func(c *Config) { c.Auth.HMACSecret = "short" },
		"auth.hmac_previous [hidden]: must be at least 32 bytes long":                            func(c *Config) { c.Auth.HMACPrevious = "short" },
		"auth.resume_secret [hidden]: must be at least 32 bytes long":                            func(c *Config) { c.Auth.ResumeSecret = "short" },
		"auth.hmac_previous [hidden]: requires auth.hmac_secret":                                 func(c *Config) { c.Auth.HMACPrevious, c.Auth.HMACSecret = goodSecret, "" },
		"auth.jwks_url http://id.example/keys: must use https, so that the keys":                 func(c *Config) { c.Auth.JWKSURL = "http://id.example/keys" },
		"auth.jwks_url nonsense: must be a URL such as https://id":                               func(c *Config) { c.Auth.JWKSURL = "nonsense" },
		"auth.public_keys k.pem,":                                                             func(c *Config) { c.Auth.PublicKeys = strings.Split(strings.Repeat("k.pem,", 17), ",") },
		"channels[0].pattern a*b: must be a channel pattern":                                  rule(ChannelRule{Pattern: "a*b", Subscribe: Allow}),
		"channels[0].slow wait: must be disconnect, drop_oldest or conflate":                  rule(ChannelRule{Pattern: "a", Subscribe: Allow, Slow: "wait"}),
		"channels[0].publish_to nobody: must be app, channel or hook":                         rule(ChannelRule{Pattern: "a", Subscribe: Allow, Publish: Allow, PublishTo: "nobody"}),
		"nats.prefix a.b: must consist of 1 to 32 letters":                                    func(c *Config) { c.NATS.Prefix = "a.b" },
		`nats.prefix "": must consist of 1 to 32 letters`:                                     func(c *Config) { c.NATS.Prefix = "" },
		"nats.url http://a: must be a comma-separated list":                                   func(c *Config) { c.NATS.URL = "nats://a:1,http://a" },
		"nats.password [hidden]: requires nats.user":                                          func(c *Config) { c.NATS.Password = "x" },
		`nats.password "": required because nats.user is set`:                                 func(c *Config) { c.NATS.User = "x" },
		`nats.tls_key_file "": required because nats.tls_cert_file`:                           func(c *Config) { c.NATS.URL, c.NATS.TLSCertFile = "nats://a", "x" },
		"cannot be combined with nats.credentials_file; choose one":                           func(c *Config) { c.NATS.URL, c.NATS.CredentialsFile, c.NATS.Token = "nats://a", "x", "y" },
		"nats.credentials_file x: requires nats.url, because the":                             func(c *Config) { c.NATS.CredentialsFile = "x" },
		"nats.tls_ca_file x: requires nats.url, because the":                                  func(c *Config) { c.NATS.TLSCAFile = "x" },
		"nats.listen :4222: must be a loopback address unless credentials are set (nats.user": func(c *Config) { c.NATS.Listen = ":4222" },
		"nats.cluster_name c: cannot be combined with nats.url, because this key":             func(c *Config) { c.NATS.URL, c.NATS.ClusterName = "nats://a", "c" },
		`nats.cluster_listen "": required because nats.cluster_name is set`:                   func(c *Config) { c.NATS.ClusterName = "c" },
		"nats.routes nats://a:1: requires nats.cluster_listen":                                func(c *Config) { c.NATS.Routes = []string{"nats://a:1"} },
		"nats.routes nats://a: must have the form nats://host:port": func(c *Config) {
			c.NATS.ClusterName, c.NATS.ClusterListen, c.NATS.Routes = "c", "127.0.0.1:0", []string{"nats://a"}
		},
		`cluster.name "": must consist of 1 to 64 letters`:                                       func(c *Config) { c.Cluster.Name = "" },
		`cluster.tls_cert_file "": required unless cluster.listen`:                               func(c *Config) { c.Cluster.Listen = "10.0.0.1:8070" },
		`cluster.advertise "": must be set to a host:port address, because cluster.listen`:       func(c *Config) { c.Cluster.Listen = ":8070" },
		"cluster.advertise a: must be the host:port at which":                                    func(c *Config) { c.Cluster.Advertise = "a" },
		"cluster.public_url http://a: must have the form ws:// or wss://host:port":               func(c *Config) { c.Cluster.PublicURL = "http://a" },
		"cluster.join a:1: must have the form http:// or":                                        func(c *Config) { c.Cluster.Join = []string{"a:1"} },
		`cluster.join "": must list the admin URLs of the 3 nodes`:                               func(c *Config) { c.Cluster.BootstrapExpect = 3 },
		`cluster.join "": must list the admin URL of a cluster`:                                  func(c *Config) { c.Cluster.BootstrapExpect = 0 },
		"cluster.bootstrap_expect 2: must be an odd number, because":                             func(c *Config) { c.Cluster.BootstrapExpect = 2 },
		"cluster.voters 4: must be 1, 3 or 5, because a quorum":                                  func(c *Config) { c.Cluster.Voters = 4 },
		"cluster.bootstrap_expect 5: must not exceed cluster.voters (3)":                         func(c *Config) { c.Cluster.BootstrapExpect = 5 },
		`auth.resume_secret "": must be set to the same secret on every`:                         func(c *Config) { c.Cluster.Join = []string{"http://a:1"} },
		"admin.tokens (entry without a colon): must have the form NAME:ROLE:HASH":                func(c *Config) { c.Admin.Tokens = []string{"swordfish"} },
		"admin.tokens bob:…: must have the form NAME:ROLE:HASH":                                  func(c *Config) { c.Admin.Tokens = []string{"bob:king:00"} },
		"admin.certificates CN:ann: must have the form KIND:VALUE:ROLE, such as CN:ann:operator": func(c *Config) { c.Admin.Certificates = []string{"CN:ann"} },
		`admin.tls_client_ca_file "": required because admin.certificates`:                       func(c *Config) { c.Admin.Certificates = []string{"CN:ann:admin"} },
		`admin.tls_cert_file "": required because admin.tls_client_ca_file`:                      func(c *Config) { c.Admin.TLSClientCAFile = "ca.pem" },
		`admin.tls_key_file "": required because admin.tls_cert_file is set`:                     func(c *Config) { c.Admin.TLSCertFile = "c.pem" },
		"channels[0].slow conflate: must be \"disconnect\" if the class": func(c *Config) {
			c.Channels = []ChannelRule{{Pattern: ">", Subscribe: Allow, Class: History, Slow: Conflate}}
		},
		`channels[0].class "": must be "history", because the rule has retention`: func(c *Config) { c.Channels = []ChannelRule{{Pattern: ">", Subscribe: Allow, HistoryMessages: 1}} },
	} {
		c := good()
		breakIt(&c)
		if err := c.Validate(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got:  %v\nwant: …%s…", err, want)
		}
	}
}

func TestCheckAccepts(t *testing.T) {
	for name, change := range map[string]func(*Config){
		"origins": func(c *Config) {
			c.Edge.Origins = []string{"*", "https://*.example.org", "http://localhost:3000", "null://x", "null", "file://", "loopback", "https://a.example:443"}
		},
		"port 0 everywhere": func(c *Config) { c.Edge.Listen, c.Admin.Listen, c.NATS.Listen = "[::1]:0", "[::1]:0", "[::1]:0" },
		"open NATS, token":  func(c *Config) { c.NATS.Listen, c.NATS.Token = ":4222", "x" },
		"local JWKS":        func(c *Config) { c.Auth.JWKSURL = "http://localhost:1/keys" },
		"NATS elsewhere":    func(c *Config) { c.NATS.URL, c.NATS.Listen = "nats://a:1, tls://b", "" },
		"anonymous only": func(c *Config) {
			c.Auth = Auth{AllowAnonymous: true, JWKSRefresh: time.Minute, JWKSTimeout: time.Second, MaxTokenBytes: KiB}
		},
		"publish left out": func(c *Config) { c.Channels = []ChannelRule{{Pattern: "a", Subscribe: Allow}} },
	} {
		c := good()
		change(&c)
		if err := c.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCheckDev(t *testing.T) {
	for key, open := range map[string]func(*Config){
		"edge.listen":  func(c *Config) { c.Edge.Listen = ":8080" },
		"admin.listen": func(c *Config) { c.Admin.Listen = "0.0.0.0:8090" },
		"nats.listen":  func(c *Config) { c.NATS.Listen = "192.0.2.1:4222" },
	} {
		c := Dev()
		open(&c)
		if err := CheckDev(c); err == nil || !strings.HasPrefix(err.Error(), key+" ") || !strings.Contains(err.Error(), "hawser serve") {
			t.Errorf("%s: got %v", key, err)
		}
	}
}

var defaultWord = regexp.MustCompile(` Default (\S+?)[.;,](\s|$)`)

// TestEveryKeyIsDocumented verifies that every key has a comment, and that any default
// stated in the comment is correct.
func TestEveryKeyIsDocumented(t *testing.T) {
	for _, k := range Keys(Default()) {
		if len(k.Doc) < 20 {
			t.Errorf("%s: comment %q is missing or too short", k.Path, k.Doc)
		}
		said := ""
		if m := defaultWord.FindStringSubmatch(k.Doc); m != nil {
			said = m[1]
		}
		empty := k.Default == "" || k.Default == "0" || k.Default == "0B"
		if k.Type != typeRules && said != k.Default && !(said == "" && empty) {
			t.Errorf("%s: the comment says Default %q, it is %q", k.Path, said, k.Default)
		}
	}
	for field, doc := range fieldDocs()["ChannelRule"] {
		if len(doc) < 20 {
			t.Errorf("ChannelRule.%s: comment %q", field, doc)
		}
	}
}

func TestMarkdownGolden(t *testing.T) {
	var got bytes.Buffer
	if err := WriteMarkdown(&got); err != nil {
		t.Fatal(err)
	}
	golden := filepath.Join("..", "..", "..", "deploy", "manual", "reference", "configuration.md")
	if *rewrite {
		if err := os.WriteFile(golden, got.Bytes(), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	want, err := os.ReadFile(golden)
	if err != nil {
		t.Fatal(err)
	}
	if !bytes.Equal(got.Bytes(), want) {
		t.Errorf("%s is stale: run go test ./edge/node/config -run Golden -rewrite and read the diff", golden)
	}
}

func TestReload(t *testing.T) {
	from, to := good(), good()
	to.Node.LogLevel, to.Auth.HMACSecret, to.Channels = "debug", otherSecret, nil
	to.Edge.Listen, to.NATS.Token = ":1", "x"
	live, restart := from.Changed(to)
	if want := []string{"node.log_level", "auth.hmac_secret", "channels"}; !reflect.DeepEqual(live, want) {
		t.Errorf("live: got %q, want %q", live, want)
	}
	if want := []string{"edge.listen", "nats.token"}; !reflect.DeepEqual(restart, want) {
		t.Errorf("restart: got %q, want %q", restart, want)
	}
	next := from.WithLive(to)
	if live, restart := next.Changed(to); live != nil || len(restart) != 2 {
		t.Errorf("after WithLive: still %q and %q", live, restart)
	}
}

// TestReloadOfClasses verifies that a reload can change anything in the channel rules
// except the JetStream streams.
func TestReloadOfClasses(t *testing.T) {
	with := func(rules ...ChannelRule) Config { return Config{Channels: rules} }
	kept := ChannelRule{Pattern: "kept.>", Class: History}
	more, open := kept, kept
	more.HistoryMessages, open.Publish = 1000, Allow
	news, exception := ChannelRule{Pattern: "news"}, ChannelRule{Pattern: "kept.not"}
	for _, c := range []struct {
		name string
		next Config
		same bool
	}{
		{"another rule without history", with(kept, news), true},
		{"who may publish", with(open), true},
		{"how much is kept", with(more), false},
		{"a channel without history", with(exception, kept), false},
		{"no history", with(news), false},
	} {
		if got := reflect.DeepEqual(with(kept).Streams(), c.next.Streams()); got != c.same {
			t.Errorf("%s: the same streams is %v, want %v", c.name, got, c.same)
		}
	}
}

func TestResolve(t *testing.T) {
	c := Default().Resolve()
	if c.Node.ID == "" || c.Edge.Shards < 1 || c.Edge.MaxFrameBytes != c.Edge.MaxMessageBytes || c.Edge.Engine != "auto" {
		t.Errorf("got %+v %+v", c.Node, c.Edge)
	}
	if again := c.Resolve(); !reflect.DeepEqual(again, c) {
		t.Errorf("a second Resolve changed %+v to %+v", c, again)
	}
	for host, want := range map[string]string{
		"web-1.example.org":      "web-1-example-org",
		"":                       "node",
		"...":                    "node",
		strings.Repeat("ü", 100): "node",
		strings.Repeat("x", 100): strings.Repeat("x", 64),
	} {
		if got := nodeID(host); got != want {
			t.Errorf("nodeID(%q) = %q, want %q", host, got, want)
		}
	}
}
