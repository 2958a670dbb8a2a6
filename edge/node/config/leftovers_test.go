package config

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"hawser/cluster/peer/peertest"
	"hawser/edge/auth"
)

func loadEnviron(environ ...string) (c Config, warnings string, err error) {
	c, err = Load(Sources{Base: good(), Environ: environ, Warn: func(text string) { warnings += text + "\n" }})
	return c, warnings, err
}

// Every setting that is not a secret means the same with and without quotes.
func TestQuotedVariables(t *testing.T) {
	for _, k := range Keys(good()) {
		if k.Default == "" || k.Type == typeSecret || k.file {
			continue
		}
		want, _, err := loadEnviron(k.Env + "=" + k.Default)
		for _, format := range []string{`"%s"`, `'%s'`, "“%s”", "\"%s\"\r"} {
			got, _, errQuoted := loadEnviron(k.Env + "=" + fmt.Sprintf(format, k.Default))
			if err != nil || errQuoted != nil || !reflect.DeepEqual(got, want) {
				t.Errorf("%s as %q: errors %v and %v, or another result", k.Env, format, err, errQuoted)
			}
		}
	}
}

func TestListForms(t *testing.T) {
	for _, text := range []string{`a,b`, `"a,b"`, `"a","b"`, `'a', 'b'`, `["a","b"]`, `[a, b]`, `['a','b']`, `'["a", "b"]'`, `"["a","b"]"`} {
		if c, _, err := loadEnviron("HAWSER_AUTH_AUDIENCE=" + text); err != nil || !slices.Equal(c.Auth.Audience, []string{"a", "b"}) {
			t.Errorf("%s: got %q, %v", text, c.Auth.Audience, err)
		}
	}
	if _, _, err := loadEnviron("HAWSER_EDGE_ORIGINS=https://a.example.org https://b.example.org"); !strings.Contains(fmt.Sprint(err), "commas") {
		t.Errorf("origins that are separated by a space: got %v, want advice to use commas", err)
	}
}

func TestQuotedYAMLValueIsOneItem(t *testing.T) {
	for text, want := range map[string][]string{
		`"Shop, Inc."`:      {"Shop, Inc."},
		`'Shop, Inc.'`:      {"Shop, Inc."},
		`["Shop, Inc.", b]`: {"Shop, Inc.", "b"},
		`""`:                nil,
		`a, b`:              {"a", "b"},
	} {
		c, err := Load(Sources{Base: good(), File: writeFile(t, "hawser.yml", "auth:\n  issuer: "+text)})
		if err != nil || !slices.Equal(c.Auth.Issuer, want) {
			t.Errorf("%s: got %q, %v, want %q", text, c.Auth.Issuer, err, want)
		}
	}
}

// Values that may work with their quotes are not changed.
func TestQuotesThatStay(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.Mkdir(`"data"`, 0o700); err != nil {
		t.Fatal(err)
	}
	secret := `"` + strings.Repeat("s", 32) + `"`
	c, warnings, err := loadEnviron("HAWSER_AUTH_HMAC_SECRET="+secret, `HAWSER_NODE_DATA_DIR="data"`)
	if err != nil || c.Auth.HMACSecret.Reveal() != secret || c.Node.DataDir != `"data"` {
		t.Errorf("got the secret %s and the directory %s, %v", c.Auth.HMACSecret.Reveal(), c.Node.DataDir, err)
	}
	if strings.Count(warnings, "enclosed in quotes") != 2 || strings.Contains(warnings, "sss") {
		t.Errorf("got the warnings %q, want two that do not show the secret", warnings)
	}
}

func TestKeysAsText(t *testing.T) {
	pair, err := auth.GenerateKey("ES256")
	if err != nil {
		t.Fatal(err)
	}
	files := peertest.NewCA(t).Files(t, "edge")
	read := func(path string) string {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(text)
	}
	for _, lineBreak := range []string{"\n", `\n`, " ", "\r\n"} {
		write := func(text string) string { return `"` + strings.ReplaceAll(text, "\n", lineBreak) + `"` }
		public := strings.Trim(write(pair.Public), `"`)
		key := "HAWSER_EDGE_TLS_KEY_FILE=" + write(read(files.Key))
		c, _, err := loadEnviron("HAWSER_AUTH_PUBLIC_KEYS="+public+",k1="+public, "HAWSER_EDGE_TLS_CERT_FILE="+write(read(files.Cert)), key)
		if err != nil {
			t.Fatalf("line break %q: %v", lineBreak, err)
		}
		if err := c.CheckFiles(); err != nil {
			t.Errorf("line break %q: %v", lineBreak, err)
		}
		if v, _ := c.Verifier(); len(v.PublicKeys) != 2 || v.PublicKeys[0].ID != "" || v.PublicKeys[1].ID != "k1" {
			t.Errorf("line break %q: got the keys %+v", lineBreak, v.PublicKeys)
		}
		if _, _, err := loadEnviron(key); err == nil || strings.Contains(err.Error(), "BEGIN") {
			t.Errorf("a key without its certificate: got %v, want an error that does not show the key", err)
		}
	}
}

func TestRouteTokenFile(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("token", []byte("s3cret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	c, _, err := loadEnviron(`HAWSER_ROUTES=[{rpc: "shop.*", grpc: "grpc://127.0.0.1:9000/shop.v1.Shop", token_file: token}]`)
	if err != nil {
		t.Fatal(err)
	}
	if routes, err := c.RouteTable(); err != nil || routes[0].Token != "s3cret" {
		t.Errorf("got %+v, %v", routes, err)
	}
}

func TestEmptyQuotesAreNoSecret(t *testing.T) {
	for _, text := range []string{`""`, `''`} {
		c, warnings, err := loadEnviron("HAWSER_CENTRIFUGO_API_KEY="+text, "HAWSER_CENTRIFUGO_TOKEN_SECRET="+text)
		if strings.Count(warnings, "treated as empty") != 2 {
			t.Errorf("%s: got the warnings %q, want one for each secret", text, warnings)
		}
		if secrets := c.Centrifugo.APIKey.Reveal() + c.Centrifugo.TokenSecret.Reveal(); err != nil || secrets != "" {
			t.Errorf("%s: got the secrets %q and the error %v, want no secrets", text, secrets, err)
		}
	}
}
