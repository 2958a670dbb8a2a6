package soak

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"time"

	"hawser/sim/testbed"
)

// CentrifugoLogin makes Centrifugo clients log in through a connect proxy unless they need a grant.
// A refresh proxy extends their logins.
const CentrifugoLogin Feature = "centrifugo-login"

// proxyLoginTime is short, so that logins are renewed during most runs.
const proxyLoginTime = 20 * time.Second

// refusedUser is the user whom the login proxy does not admit.
const refusedUser = "refused"

// drawCentrifugoLogin has its own random numbers, so that it does not affect the other choices of a seed.
func (c Config) drawCentrifugoLogin() {
	if rand.New(rand.NewPCG(c.Combination.Seed, 53)).IntN(2) == 0 {
		c.Combination.Features = append(c.Combination.Features, CentrifugoLogin)
	}
}

// startLoginProxy starts a backend that takes the user from a header. It extends a login only if
// the node still has the connection's header and meta.
func startLoginProxy() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var request struct{ Meta string }
		user := r.Header.Get("X-User")
		err := json.NewDecoder(r.Body).Decode(&request)
		hasWrongMeta := r.URL.Path == "/refresh" && request.Meta != user
		if err != nil || user == "" || user == refusedUser || hasWrongMeta {
			fmt.Fprint(w, `{"disconnect":{"code":4500,"reason":"unknown user"}}`)
			return
		}
		fmt.Fprintf(w, `{"result":{"user":%q,"meta":%[1]q,"expire_at":%d}}`,
			user, time.Now().Add(proxyLoginTime).Unix())
	}))
}

func (r *run) loginProxySettings() (all []testbed.Settings) {
	for _, kind := range []string{"connect", "refresh"} {
		all = append(all, testbed.Settings{
			"type":             kind,
			"url":              r.loginProxy.URL + "/" + kind,
			"emulated_headers": []string{"X-User"},
			"include_meta":     true,
		})
	}
	return all
}
