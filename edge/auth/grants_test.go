package auth

import (
	"bytes"
	"encoding/json"
	"log/slog"
	"slices"
	"strings"
	"testing"
)

func TestInvalidGrantFailsAlone(t *testing.T) {
	var log bytes.Buffer
	v := newVerifier(t, secretConfig(), Options{Log: slog.New(slog.NewTextHandler(&log, nil))})
	token := signSecret(t, nil, goodClaims().with(fields{"hw": fields{"sub": []string{"private.*ann", "news"}, "pub": "a.>.b"}}))
	id, err := verifyNow(t, v, "demo", token)
	if err != nil || !slices.Equal(id.Subscribe, []string{"news"}) || len(id.Publish) > 0 {
		t.Errorf("got %+v, %v", id, err)
	}
	unverified, verified := Inspect(token, Config{}), v.Inspect(t.Context(), "demo", token)
	for _, text := range []string{log.String(), unverified.Message, verified.Message} {
		if !strings.Contains(text, "private.*ann") {
			t.Errorf("%q does not name the grant", text)
		}
	}
}

func TestValuesOfOtherLanguages(t *testing.T) {
	v := newVerifier(t, secretConfig(), Options{})
	for want, claims := range map[string]fields{"ann": {"hw": []string{}}, "17": {"sub": json.RawMessage("17.0")}, "-100": {"sub": -100}} {
		if id, err := verifyNow(t, v, "demo", signSecret(t, nil, goodClaims().with(claims))); err != nil || id.User != want {
			t.Errorf("%v: got the user %q, %v", claims, id.User, err)
		}
	}
}

func TestSplitClaims(t *testing.T) {
	cfg := secretConfig()
	if public, private := newVerifier(t, cfg, Options{}).SplitClaims([]byte(`{"email":"a"}`), nil); public != nil || private != nil {
		t.Errorf("without any list: got %s and %s", public, private)
	}
	cfg.PublicClaims, cfg.AppClaims = []string{"name"}, []string{"role", "plan", "team"}
	v := newVerifier(t, cfg, Options{})
	public, private := v.SplitClaims([]byte(`{"name":"Ann","role":"admin","team":null,"email":"a"}`), []byte(`{"role":"guest","plan":"pro","team":7}`))
	if string(public) != `{"name":"Ann"}` || string(private) != `{"role":"admin","plan":"pro"}` {
		t.Errorf("got %s and %s", public, private)
	}
}

// TestAdviceForCommonMistakes verifies that the error for a recognizable mistake explains how
// to correct it.
func TestAdviceForCommonMistakes(t *testing.T) {
	good := signSecret(t, nil, goodClaims())
	noAudience := goodClaims()
	delete(noAudience, "aud")
	otherSecret, withAudience := secretConfig(), secretConfig()
	otherSecret.HMACSecret = strings.Repeat("x", 64)
	withAudience.Audiences = []string{"shop"}
	for name, tc := range map[string]struct {
		cfg         Config
		token, want string
	}{
		"JSON object":    {secretConfig(), `{"token":"` + good + `"}`, "token looks like JSON"},
		"JSON string":    {secretConfig(), `"` + good + `"`, "token looks like JSON"},
		"wrong secret":   {otherSecret, good, "sign the token with the exact text of the server's auth.hmac_secret"},
		"missing tenant": {secretConfig(), signSecret(t, nil, noAudience), `token has no "aud" claim; set it to "hawser:demo"`},
		"missing aud":    {withAudience, signSecret(t, nil, noAudience), `token has no "aud" claim; set it to "shop"`},
	} {
		_, err := verifyNow(t, newVerifier(t, tc.cfg, Options{}), "demo", tc.token)
		if err == nil || !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%s: got %v, want %q", name, err, tc.want)
		} else if strings.Contains(err.Error(), good) || strings.Contains(err.Error(), tc.cfg.HMACSecret) {
			t.Errorf("%s: %q reveals a secret", name, err)
		}
	}
}

// TestInspectReportsUnknownPermissionField verifies that a misspelled field in the
// permissions claim is reported but does not invalidate the token.
func TestInspectReportsUnknownPermissionField(t *testing.T) {
	token := signSecret(t, nil, goodClaims().with(fields{"hw": fields{"subscribe": []string{"news"}}}))
	const want = `the "hw" claim contains the unknown field "subscribe"; use "sub" or "pub"`
	in := newVerifier(t, secretConfig(), Options{}).Inspect(t.Context(), "demo", token)
	if !in.Accepted || !strings.Contains(in.Message, want) {
		t.Errorf("got %+v", in)
	}
	if in := Inspect(token, Config{}); !strings.Contains(in.Message, want) {
		t.Errorf("without keys: got %q", in.Message)
	}
}
