package tenants

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"reflect"
	"strings"

	"hawser/proto/names"
)

// placeholderPrefix starts the text that stands for a stored secret.
const placeholderPrefix = redacted + ":"

// Redact returns a copy of s in which each secret is replaced by a placeholder such as
// "redacted:5f0c1e9a77b2". A placeholder is a fingerprint that is keyed with the tenant's salt, so
// it changes with the secret but does not help to guess it. Without a salt, the placeholder
// is "redacted".
func (s Settings) Redact(salt []byte) Settings {
	return s.mapSecrets(func(secret Secret) Secret { return placeholderOf(secret, salt) })
}

// Unredact returns a copy of s in which each placeholder is replaced by the secret that it
// stands for in the stored settings. An operator can therefore read settings, edit them and
// write them back without knowing the secrets.
func (s Settings) Unredact(stored Settings, salt []byte) (Settings, error) {
	secrets := map[Secret]Secret{}
	stored.mapSecrets(func(secret Secret) Secret {
		secrets[placeholderOf(secret, salt)] = secret
		return secret
	})
	var err error
	s = s.mapSecrets(func(value Secret) Secret {
		if value != redacted && !strings.HasPrefix(value.Reveal(), placeholderPrefix) {
			return value
		}
		secret, ok := secrets[value]
		if !ok {
			err = fmt.Errorf("the placeholder %.24q does not stand for a current secret of this tenant; "+
				"read the settings again, or give the secret itself", value.Reveal())
		}
		return secret
	})
	return s, err
}

func placeholderOf(secret Secret, salt []byte) Secret {
	if len(salt) == 0 {
		return redacted
	}
	mac := hmac.New(sha256.New, salt)
	mac.Write([]byte(secret))
	return Secret(placeholderPrefix + hex.EncodeToString(mac.Sum(nil)[:6]))
}

// mapSecrets returns a deep copy of s in which f has replaced each secret that is not empty.
func (s Settings) mapSecrets(f func(Secret) Secret) Settings {
	var copied Settings
	if err := json.Unmarshal(s.Encode(), &copied); err != nil {
		panic(fmt.Sprintf("tenants: cannot copy settings: %v", err))
	}
	replaceSecrets(reflect.ValueOf(&copied).Elem(), f)
	copied.Auth.JWKSURL, copied.Hooks.URL = replaceInURL(copied.Auth.JWKSURL, f), replaceInURL(copied.Hooks.URL, f)
	copied.Pusher.WebhookURL = replaceInWebhookURL(copied.Pusher.WebhookURL, f)
	for i, w := range copied.Webhooks {
		copied.Webhooks[i].URL = replaceInWebhookURL(w.URL, f)
	}
	return copied
}

// replaceInWebhookURL is like replaceInURL, but also applies f to a path that may be secret.
func replaceInWebhookURL(url string, f func(Secret) Secret) string {
	url = replaceInURL(url, f)
	base, rest := names.CutPath(url)
	path, _, _ := strings.Cut(rest, "?")
	if !names.MayBeSecretPath(path) {
		return url
	}
	return base + f(Secret(path)).Reveal() + rest[len(path):]
}

// replaceInURL applies f to the user information and the query of a URL, because both can hold
// credentials. It does not parse the URL, which may be invalid and must otherwise stay unchanged.
func replaceInURL(url string, f func(Secret) Secret) string {
	if base, query, _ := strings.Cut(url, "?"); query != "" {
		url = base + "?" + f(Secret(query)).Reveal()
	}
	scheme, rest, _ := strings.Cut(url, "://")
	authority := rest[:strings.IndexAny(rest+"/", "/?#")]
	if at := strings.LastIndexByte(authority, '@'); at > 0 {
		url = scheme + "://" + f(Secret(rest[:at])).Reveal() + rest[at:]
	}
	return url
}

func replaceSecrets(v reflect.Value, f func(Secret) Secret) {
	switch v.Kind() {
	case reflect.String:
		if v.Type() == reflect.TypeFor[Secret]() && v.Len() > 0 {
			v.SetString(f(Secret(v.String())).Reveal())
		}
	case reflect.Pointer:
		replaceSecrets(v.Elem(), f)
	case reflect.Struct:
		for i := range v.NumField() {
			replaceSecrets(v.Field(i), f)
		}
	case reflect.Slice:
		for i := range v.Len() {
			replaceSecrets(v.Index(i), f)
		}
	case reflect.Map:
		for _, key := range v.MapKeys() {
			value := reflect.New(v.Type().Elem()).Elem()
			value.Set(v.MapIndex(key))
			replaceSecrets(value, f)
			v.SetMapIndex(key, value)
		}
	}
}
