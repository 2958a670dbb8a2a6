package soak

import (
	"math/rand/v2"
	"net/http"
	"net/http/httptest"

	"hawser/sim/testbed"
	"hawser/sim/testbed/ledger"
	"hawser/sim/testbed/subscriber"
)

// RawPaths adds clients that speak their own protocol with a backend.
const RawPaths Feature = "raw-paths"

// drawRawPaths has its own random numbers, so that it does not affect the other choices of a seed.
func (c Config) drawRawPaths() {
	if rand.New(rand.NewPCG(c.Combination.Seed, 17)).IntN(3) > 0 {
		c.Combination.Features = append(c.Combination.Features, RawPaths)
	}
}

func startRawBackend() *httptest.Server {
	return httptest.NewServer(http.HandlerFunc(subscriber.ServeRawHook))
}

func (r *run) addRawSettings(s testbed.Settings) {
	if r.rawBackend != nil {
		s["hooks.url"], s["paths"] = r.rawBackend.URL, []testbed.Settings{{"path": subscriber.RawPath, "raw": "text"}}
	}
}

// admitsRaw reports whether a feed gets a raw client. The backend subscribes such a client, so the
// permissions of channel rules do not apply to it.
func (r *run) admitsRaw(f *feed, v visitor) bool {
	return r.config.has(RawPaths) && hasPublications(f) && v.forbidden != ledger.Authorization
}
