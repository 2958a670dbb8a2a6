package secret

import (
	"encoding/base64"
	"math/rand/v2"
	"strings"
	"testing"
)

func TestPlaceholders(t *testing.T) {
	for _, text := range []string{
		"${REVERB_APP_SECRET}", "${secret}", "${X}", "${SECRET:-default}", "${SECRET:?required}",
		"${P1}-${P2}", "${env:SECRET}",
		"${var.pusher_secret}", "${{ secrets.KEY }}", "$CENTRIFUGO_TOKEN_SECRET", "$SECRET", "$appSecret", "$app_key",
		"$env:SECRET", "$(cat /run/secrets/key)", "$(openssl rand -hex 32)", "$(APP_KEY)", "`cat secret`",
		"{{ .Values.secret }}", "{{secret}}", `<%= ENV["KEY"] %>`, "{$APP_KEY}", "{env.APP_KEY}", "#{APP_KEY}#",
		"%APP_KEY%", "%env(APP_KEY)%", "__APP_KEY__", "@APP_KEY@", "<secret>", "<your secret here>", "<YOUR-API-KEY>",
		"env('APP_KEY')", "process.env.APP_KEY", `os.environ["KEY"]`, "op://vault/item/field", "vault:secret/app#key",
		"ENC[AES256_GCM,data:abc]", "changeme", "CHANGE_ME", "your-256-bit-secret", "redacted:5f0c1e9a77b2", Hidden,
		`"${SECRET}"`, "'$SECRET'", " $SECRET\n", "whsec_${WEBHOOK_KEY}", "${PREFIX}-and-a-long-fixed-suffix",
		"Authorization: Bearer $TOKEN", "X-Key: <secret>", "postgres://app:$PASSWORD@db/app", "host=db password=$PW_1",
		"your-256-bit-secret-change-this-in-production", "a-string-secret-at-least-256-bits-long", "a long random key",
		"a-long-random-secret", "a-long-random-token",
		"@Microsoft.KeyVault(SecretUri=https://shop.vault.azure.net/secrets/jwt)",
		"@Microsoft.KeyVault(VaultName=shop;SecretName=jwt)",
		"your-super-secret-jwt-token-with-at-least-32-characters-long",
		`$(head -c 32 /dev/urandom | base64 | tr -d '\n=')`,
	} {
		if !IsPlaceholder(text) {
			t.Errorf("%q is accepted", text)
		}
	}
	for _, text := range []string{
		"", "dev", "a secret that both nodes know", "$Xk3jd9aLq2", "$2y$10$N9qo8uLOickgx2ZMRZoMye", "pa$$word", "%4fG7x%",
		"<x7Kq9ZpL2m>", "a${b}c9Kq", "Authorization: Bearer x7Kq9ZpL2m", "postgres://app:x7$Kq@db/app", "yourself",
		"/k3Jd9aLq2+Zx7Kq9ZpL2mN9qo8uLOickgx2ZMRZoMy=", "/x7Kq/9ZpL2mN9qo8/uLOickgx2ZMRZo", "X-Path: /app/connect",
	} {
		if IsPlaceholder(text) {
			t.Errorf("%q is refused", text)
		}
	}
}

func TestFilePaths(t *testing.T) {
	for _, text := range []string{
		"/run/secrets/hawser_auth_hmac_secret", "/var/run/secrets/App/KEY", `"/etc/hawser/secret"`, "/keys/app1.txt",
		"./secret", "../keys/pusher", "~/.hawser/secret", "config/secret", "file:///run/secrets/key", `C:\hawser\secret`,
	} {
		if !IsPlaceholder(text) || !strings.Contains(PlaceholderProblem(text), "_FILE") {
			t.Errorf("%q is not refused as a path", text)
		}
	}
	random := rand.NewChaCha8([32]byte{})
	for range 20000 {
		raw := make([]byte, 24)
		_, _ = random.Read(raw) // never fails
		if text := "/" + base64.StdEncoding.EncodeToString(raw)[1:]; IsPlaceholder(text) {
			t.Errorf("%q is refused", text)
		}
	}
}

func TestRandomSecretsAreAccepted(t *testing.T) {
	const alphanumeric = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789"
	random := rand.New(rand.NewPCG(1, 2))
	for _, alphabet := range []string{
		"0123456789abcdef",
		alphanumeric + "+/",
		alphanumeric + "-_",
		alphanumeric + "!@#$%^&*",            // password managers
		alphanumeric[26:] + "!@#$%^&*(-_=+)", // Django
		alphanumeric + "!\"#$%&'()*+,-./:;<=>?@[\\]^_`{|}~",
	} {
		for range 3000 {
			text := make([]byte, 16+random.IntN(49))
			for i := range text {
				text[i] = alphabet[random.IntN(len(alphabet))]
			}
			if IsPlaceholder(string(text)) {
				t.Errorf("%q is refused", text)
			}
		}
	}
}
