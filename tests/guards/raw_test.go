//go:build slow

package guards

import (
	"encoding/json"
	"time"

	_ "hawser/edge/protocols/raw" // registers the protocols
)

var (
	rawPath = &entrance{
		name:   "raw",
		client: rawSocket,
		tenant: "raw",
		covers: []string{"protocol raw-text", "protocol raw-binary", "endpoint raw"},
	}
	upgradedRaw = &entrance{name: "upgraded raw", client: rawSocket, tenant: "raw", upgraded: true}

	rawClients  = of(rawPath, upgradedRaw)
	commandless = skip("a raw client has no commands, and only its backend subscribes it", rawClients)
)

// rawClient sends the responses that it wants from the message hook.
type rawClient struct{ *wire }

// rawResponse returns the response to a request if the request is for the message hook.
func rawResponse(body []byte) (response string, ok bool) {
	var m struct{ Text string }
	ok = json.Unmarshal(body, &m) == nil && m.Text != ""
	return m.Text, ok
}

var rawSocket = &clientProtocol{
	refusals: map[refusal]string{
		deniedLogin:   `status 403.*refused by the hook`,
		badCredential: `status 401`,
		badOrigin:     `status 403.*origin`,
		blocked:       `close 1008.*forbidden|status 403.*blocked`,
		kicked:        `close 1008.*kicked`,
		expired:       `close 1013.*token_expired`,
		overSessions:  `close 1008.*session_limit`,
		overLimit:     `tenant_limit`,
		suspended:     `(close 1013|status 403).*tenant_suspended`,
	},
	connect: func(c *cell, l login) (client, outcome) {
		l.authorization = "Bearer " + l.token(c, "")
		k := rawClient{openSocket(c, l, "/ws/"+l.tenant+"/raw")}
		return k, k.exchange()
	},
}

func (k rawClient) connection() *wire { return k.wire }

func (k rawClient) exchange() outcome { return k.ask("^done", "", `{"replies":[{"text":"done"}]}`) }

func (k rawClient) subscribe(channel, _ string) outcome {
	return k.ask("^done", "", `{"subscribe":[%q],"replies":[{"text":"done"}]}`, channel)
}

// checkRawRate expects a delay, because a raw client cannot be told that a message was refused.
func checkRawRate(c *cell) func() {
	k := c.connect(login{}).(rawClient)
	return func() {
		c.near().patch(c.t, c.tenant, `{"limits":{"messages_per_second":1}}`)
		defer c.near().patch(c.t, c.tenant, `{"limits":null}`)
		began := time.Now()
		for sent := 0; time.Since(began) < time.Second; sent++ {
			c.wantAllowed("a message", k.exchange())
			if sent > 10 {
				c.t.Fatalf("%d messages reached the backend in a second", sent)
			}
		}
	}
}
