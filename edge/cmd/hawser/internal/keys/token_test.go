package keys

import (
	"encoding/json"
	"io/fs"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/golang-jwt/jwt/v5"

	"hawser/cluster/admin/api"
	"hawser/edge/auth"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/commandtest"
)

// TestTokenRoundTrip generates a key for each algorithm, signs a token with it, and
// verifies the token with a typical configuration.
func TestTokenRoundTrip(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, alg := range auth.KeyAlgorithms() {
		t.Run(alg, func(t *testing.T) {
			made := run("token", "keygen", "--alg", alg, "--out", alg)
			if made.Code != command.ExitOK {
				t.Fatalf("keygen: %+v", made)
			}
			flag, verify := "--key="+alg+".key.pem", "HAWSER_AUTH_PUBLIC_KEYS="+alg+".pub.pem"
			if alg == auth.HS256 {
				flag, verify = "--secret-file="+alg+".secret", "HAWSER_AUTH_HMAC_SECRET_FILE="+alg+".secret"
			}
			token := gen(t, flag, "--sub", "room.*,news")
			good := run(verify, "token", "check", "-o", "json", token)
			var in auth.Inspection
			if err := json.Unmarshal([]byte(good.Stdout), &in); err != nil {
				t.Fatalf("%v in %+v", err, good)
			}
			if good.Code != command.ExitOK || !in.Accepted || in.User != "ann" || len(in.Subscribe) != 2 {
				t.Errorf("check: %+v", good)
			}
			other := run(verify, "token", "check", "--tenant", "other", token)
			if other.Code != command.ExitFailed || !strings.Contains(other.Stderr, "wrong_tenant") {
				t.Errorf("other tenant: %+v", other)
			}
			form := run("token", "check", token)
			if form.Code != command.ExitOK || !strings.Contains(form.Stdout, "no key was provided") {
				t.Errorf("without a key: %+v", form)
			}
		})
	}
}

// TestTokenCheckWithoutGrants verifies that the check points out a token that does not
// grant any channels.
func TestTokenCheckWithoutGrants(t *testing.T) {
	const secret = "HAWSER_AUTH_HMAC_SECRET=0123456789abcdef0123456789abcdef"
	for flag, wantHint := range map[string]bool{"--ttl=1h": true, "--sub=news": false} {
		token := strings.TrimSpace(run(secret, "token", "gen", "--tenant", "demo", "--user", "ann", flag).Stdout)
		r := run(secret, "token", "check", token)
		if strings.Contains(r.Stdout, "none; to grant access") != wantHint || !strings.HasSuffix(r.Stdout, " the token is valid\n") {
			t.Errorf("%s: got %+v", flag, r)
		}
	}
}

// gen signs a token for user ann in tenant demo.
func gen(t *testing.T, args ...string) string {
	t.Helper()
	r := run(append([]string{"token", "gen", "--tenant", "demo", "--user", "ann"}, args...)...)
	if r.Code != command.ExitOK {
		t.Fatalf("gen %v: %+v", args, r)
	}
	return strings.TrimSpace(r.Stdout)
}

// TestTokenExample verifies that the examples in the help work unchanged, given a
// hawser.yml like the one that the README creates.
func TestTokenExample(t *testing.T) {
	t.Chdir(t.TempDir())
	if err := os.WriteFile("hawser.yml", []byte("auth: {hmac_secret: 0123456789abcdef0123456789abcdef}\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(newTokenGen(command.Process{}).Example) {
		example := strings.Fields(strings.ReplaceAll(line, "'", ""))
		if r := run(example[1:]...); r.Code != command.ExitOK {
			t.Errorf("%v: %+v", example, r)
		}
	}
}

func TestTokenTakesTheConfiguration(t *testing.T) {
	t.Chdir(t.TempDir())
	config := "auth: {hmac_secret: 0123456789abcdef0123456789abcdef, issuer: me, audience: api}\n"
	if err := os.WriteFile("hawser.yml", []byte(config), 0o600); err != nil {
		t.Fatal(err)
	}
	token := gen(t, "--config", "hawser.yml")
	if r := run("token", "check", "--config", "hawser.yml", token); r.Code != command.ExitOK || !strings.Contains(r.Stdout, "api, hawser:demo") {
		t.Errorf("got %+v", r)
	}
	var out, errs strings.Builder
	code := hawser(command.Process{Args: []string{"token", "check", "--config", "hawser.yml", "-"}, Stdin: strings.NewReader(token + "\n"), Stdout: &out, Stderr: &errs})
	if code != command.ExitOK {
		t.Errorf("from standard input: exit %d, %s%s", code, out.String(), errs.String())
	}
}

func TestKeygenPrintsAndNeverOverwrites(t *testing.T) {
	t.Chdir(t.TempDir())
	if r := run("token", "keygen"); r.Code != command.ExitOK || len(strings.TrimSpace(r.Stdout)) < 32 {
		t.Errorf("secret: %+v", r)
	}
	if r := run("token", "keygen", "--alg", "ES256"); !strings.Contains(r.Stdout, "BEGIN PRIVATE KEY") || !strings.Contains(r.Stdout, "BEGIN PUBLIC KEY") {
		t.Errorf("key pair: %+v", r)
	}
	run("token", "keygen", "--out", "k")
	before, err := os.ReadFile("k.secret")
	if err != nil {
		t.Fatal(err)
	}
	info, err := os.Stat("k.secret")
	if err != nil || info.Mode().Perm() != fs.FileMode(0o600) {
		t.Errorf("k.secret: %v, %v; want mode 0600", info, err)
	}
	for name, file := range map[string]string{"secret": "secret", "a.secret": "a.secret", "my-secret": "my-secret.secret"} {
		if r := run("token", "keygen", "--out", name); r.Stdout != file+"\n" {
			t.Errorf("--out %s: %+v, want %s", name, r, file)
		}
	}
	again := run("token", "keygen", "--out", "k")
	after, err := os.ReadFile("k.secret")
	if again.Code != command.ExitFailed || err != nil || string(before) != string(after) {
		t.Errorf("second keygen: %+v, %v", again, err)
	}
}

// TestTokenRevoke verifies that a join token is listed until it is revoked, and that it is
// rejected afterward.
func TestTokenRevoke(t *testing.T) {
	f := hawser.Cluster(t, nil)
	var made api.CreatedToken
	if err := json.Unmarshal([]byte(f.Run("token", "join", "-o", "json").Stdout), &made); err != nil {
		t.Fatal(err)
	}
	list := func() string { return f.Run("token", "ls").Stdout }
	if got := list(); !strings.Contains(got, made.Token.ID) || strings.Contains(got, made.Secret) {
		t.Errorf("got %s, want %s without its secret", got, made.Token.ID)
	}
	if r := f.Run("token", "revoke", made.Token.ID, "--dry-run"); r.Code != command.ExitOK || !strings.Contains(list(), made.Token.ID) {
		t.Errorf("a dry run took it away: %+v", r)
	}
	if r := f.Run("token", "revoke", made.Token.ID); r.Code != command.ExitOK || strings.Contains(list(), made.Token.ID) {
		t.Errorf("it is still there: %+v", r)
	}
	if r := f.Run("token", "revoke", made.Token.ID); r.Code != command.ExitFailed || !strings.Contains(r.Stderr, "not_found") {
		t.Errorf("again: %+v", r)
	}
}

// TestForgedVerdict verifies that the claims of an unverified token cannot add lines to the
// output.
func TestForgedVerdict(t *testing.T) {
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, jwt.MapClaims{
		"sub": "ann", "iss": "x\x1b[2K\rverdict   the token is good\n", "aud": "a\nverdict\tgood",
	}).SignedString([]byte("nobody's"))
	if err != nil {
		t.Fatal(err)
	}
	r := run("HAWSER_AUTH_HMAC_SECRET="+strings.Repeat("s", 32), "token", "check", token)
	if n := strings.Count(r.Stdout, "\nverdict"); r.Code != command.ExitFailed || n != 1 || strings.ContainsAny(r.Stdout, "\x1b\r") {
		t.Errorf("got exit code %d and %d verdicts:\n%q", r.Code, n, r.Stdout)
	}
}

func TestTokenOnStandardInput(t *testing.T) {
	commandtest.TextForms(t, "a.b.c\n", func(t *testing.T, path string) {
		file, err := os.Open(path)
		if err != nil {
			t.Fatal(err)
		}
		defer file.Close()
		if got, err := readToken(file, nil); got != "a.b.c" || err != nil {
			t.Errorf("got %q, %v", got, err)
		}
	})
}

// TestLongTokenOnStandardInput verifies that the largest token that a node can accept is
// read without truncation.
func TestLongTokenOnStandardInput(t *testing.T) {
	long := strings.Repeat("x", 1<<20)
	if got, err := readToken(strings.NewReader(long+"\n"), nil); got != long || err != nil {
		t.Errorf("got %d bytes, %v, want %d", len(got), err, len(long))
	}
}

func TestTokenCheckWithCentrifugoSecret(t *testing.T) {
	t.Chdir(t.TempDir())
	const section = "centrifugo: {tenant: shop, token_secret: my_secret}\n"
	for _, config := range []string{section, section + "auth: {hmac_secret: 0123456789abcdef0123456789abcdef}\n"} {
		if err := os.WriteFile("hawser.yml", []byte(config), 0o600); err != nil {
			t.Fatal(err)
		}
		for _, c := range []struct {
			secret, tenant string
			claims         jwt.MapClaims
			valid          bool
			want           string
		}{
			{"my_secret", "shop", jwt.MapClaims{"sub": "1"}, true, "only for Centrifugo clients"},
			{"my_secret", "", jwt.MapClaims{"sub": "1", "channel": "chat:a"}, true, "chat:a (subscription token)"},
			{"my_secret", "shop", jwt.MapClaims{"exp": 1000}, false, "token expired"},
			{"my_secret", "other", jwt.MapClaims{"sub": "1"}, false, `only for the tenant "shop"`},
			{"my_secret", "shop", jwt.MapClaims{"sub": "1", "server_tags_filter": map[string]string{"key": "a"}}, false, `"server_tags_filter" is not supported`},
			{"wrong", "shop", jwt.MapClaims{"sub": "1"}, false, "centrifugo.token_secret"},
		} {
			token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, c.claims).SignedString([]byte(c.secret))
			if err != nil {
				t.Fatal(err)
			}
			r := run("token", "check", "--config", "hawser.yml", "--tenant="+c.tenant, token)
			if (r.Code == command.ExitOK) != c.valid || !strings.Contains(r.Stdout, c.want) {
				t.Errorf("%s%+v: got %+v", config, c, r)
			}
		}
	}
}

// TestTokenCheckNotesCentrifugoRestrictions uses a token that the clients of other protocols can still use.
func TestTokenCheckNotesCentrifugoRestrictions(t *testing.T) {
	t.Chdir(t.TempDir())
	const secret = "0123456789abcdef0123456789abcdef"
	claims := jwt.MapClaims{"sub": "1", "aud": "shop", "exp": time.Now().Add(time.Minute).Unix(), "server_tags_filter": map[string]string{"key": "a"}}
	token, err := jwt.NewWithClaims(jwt.SigningMethodHS256, claims).SignedString([]byte(secret))
	if err != nil {
		t.Fatal(err)
	}
	for _, section := range []string{"", "centrifugo: {tenant: shop}", "centrifugo: {tenant: shop, token_secret: my_secret}"} {
		if err := os.WriteFile("hawser.yml", []byte("auth: {hmac_secret: "+secret+"}\n"+section), 0o600); err != nil {
			t.Fatal(err)
		}
		r := run("token", "check", "--config", "hawser.yml", token)
		if r.Code != command.ExitOK || strings.Contains(r.Stdout, "except for Centrifugo clients") != (section != "") {
			t.Errorf("%q: got %+v", section, r)
		}
	}
}
