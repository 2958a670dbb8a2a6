//go:build slow

package protocols

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/golang-jwt/jwt/v5"

	"hawser/edge/protocols/centrifugo/centrifugoproxy"
)

// TestCentrifugoTranslationOnCentrifugo gives random namespaces to Centrifugo and their translation
// to hawser. hawser must refuse every command that Centrifugo refuses. It may be stricter only with
// the reads of a client that has not subscribed.
func TestCentrifugoTranslationOnCentrifugo(t *testing.T) {
	config, channels := drawNamespaces(rand.New(rand.NewPCG(1, 0)))
	original := cfProxied{address: startOriginal(t, config)}
	translated := cfProxied{address: startTranslated(t, config, "").Edge}
	counts := map[string]int{}
	for _, user := range []string{"ann", "", "ann,bob"} {
		for _, channel := range channels {
			for _, token := range []string{"", cfToken(jwt.MapClaims{"sub": user, "channel": channel})} {
				theirs := original.withToken(t, jwt.MapClaims{"sub": user})
				ours := translated.withToken(t, jwt.MapClaims{"sub": user})
				isSubscriber := false
				for _, name := range []string{
					"publish", "history", "presence", "subscribe", "publish", "history", "presence", "presence_stats",
				} {
					command := fmt.Sprintf(`{"id":2,%q:{"channel":%q,"token":%q,"data":1}}`, name, channel, token)
					want, got := theirs.succeeds(command), ours.succeeds(command)
					mustAgree := got || isSubscriber || name == "publish" || name == "subscribe"
					if got != want && mustAgree {
						t.Errorf("user %q, %s: success is %v, but %v on Centrifugo", user, command, got, want)
					}
					if name == "subscribe" && got {
						isSubscriber = true
					}
					counts[fmt.Sprintf("Centrifugo %v, hawser %v", want, got)]++
				}
				theirs.Close()
				ours.Close()
			}
		}
	}
	t.Log(counts)
}

func (s cfSocket) succeeds(command string) bool {
	for s.send("%s", command); ; {
		if got := s.next(); strings.Contains(got, `{"id":2`) {
			return !strings.Contains(got, `{"id":2,"error"`)
		} else if strings.HasPrefix(got, "close") {
			s.t.Fatalf("%s: %s", command, got)
		}
	}
}

func drawNamespaces(random *rand.Rand) (config string, channels []string) {
	var all []map[string]any
	prefixes := []string{"", "unknown:", ":"}
	for i := range 25 {
		n := map[string]any{"presence": random.IntN(4) > 0, "join_leave": random.IntN(2) == 0}
		for _, p := range centrifugoproxy.Permissions {
			n["allow_"+p] = random.IntN(2) == 0
		}
		if n["allow_recovery"] == true {
			n["history_size"], n["history_ttl"] = 5, "5m"
		}
		if random.IntN(4) == 0 {
			n["channel_regex"] = "^[aé#n]+$"
		}
		all = append(all, n)
		if i > 0 {
			n["name"], prefixes = fmt.Sprint("n", i), append(prefixes, fmt.Sprintf("n%d:", i))
		}
	}
	for _, prefix := range prefixes {
		channels = append(channels, "$"+prefix+"a", "$"+prefix+"#ann")
		for _, rest := range []string{"a", "a.b:c", "é", "#ann", "a#bob", "a#ann,bob"} {
			channels = append(channels, prefix+rest)
		}
	}
	encoded, _ := json.Marshal(map[string]any{ // cannot fail for these types
		"client":  map[string]any{"token": map[string]any{"hmac_secret_key": cfSecret}},
		"channel": map[string]any{"without_namespace": all[0], "namespaces": all[1:]},
	})
	return string(encoded), channels
}

const cfTokenOptions = `{"channel":{"namespaces":[{"name":"own"}]},"client":{
	"token":{"hmac_secret_key":"` + cfSecret + `","audience":"shop","issuer":"login"},
	"subscribe_to_user_personal_channel":{"enabled":true,"personal_channel_namespace":"own"}}}`

func TestCentrifugoTokenOptions(t *testing.T) {
	t.Parallel()
	checkTokenOptions(t, startTranslated(t, cfTokenOptions, "").Edge)
}

func TestCentrifugoTokenOptionsOnCentrifugo(t *testing.T) {
	checkTokenOptions(t, startOriginal(t, cfTokenOptions))
}

func checkTokenOptions(t *testing.T, address string) {
	for _, c := range [][3]string{
		{"shop", "login", `…"subs":{"own:#ann":{}}…`},
		{"other", "login", "close 3500 …"},
		{"shop", "other", "close 3500 …"},
	} {
		s := dialWith(t, cfURL(address))
		s.send(`{"id":1,"connect":{"token":%q}}`, cfToken(jwt.MapClaims{"sub": "ann", "aud": c[0], "iss": c[1]}))
		s.want(c[2])
	}
}
