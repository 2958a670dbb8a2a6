//go:build slow

package guards

import (
	"crypto/md5"
	"encoding/json"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"connectrpc.com/connect"
	"github.com/nats-io/nats.go"

	"hawser/cluster/tenants"
	appv1 "hawser/proto/app/v1"
	"hawser/tests/testkit"
)

// backendProtocol connects the backends of an entrance to east.
type backendProtocol struct {
	// issue creates a credential and returns the function that revokes it. A tenant has one at a time.
	issue func(c *cell, tenant string, scopes ...string) (k credential, revoke func())
	// open returns a backend that publishes to the cell's tenant, whichever tenant owns the credential.
	open     func(c *cell, k credential) backend
	refusals map[refusal]string // regular expressions
}

type credential struct{ tenant, secret string }

// backend publishes a text. It keeps its connection between calls if the protocol has one.
type backend func(channel, text string) outcome

func issueKey(c *cell, tenant string, scopes ...string) (credential, func()) {
	record, key := tenants.NewAPIKey(tenant, "test")
	record.Scopes = scopes
	list, err := json.Marshal([]tenants.APIKey{record})
	must(c.t, err)
	c.east.patch(c.t, tenant, `{"api_keys":%s}`, list)
	return credential{tenant, key}, func() { c.east.patch(c.t, tenant, `{"api_keys":null}`) }
}

func outcomeOf(response string) outcome {
	if strings.HasPrefix(response, "status 200") && !strings.Contains(response, `"error"`) {
		return ""
	}
	return outcome(response)
}

var httpBackend = &backendProtocol{
	issue: issueKey,
	refusals: map[refusal]string{
		badCredential: `status 401`,
		wrongTenant:   `status 403`,
		denied:        `status 403.*scope`,
		overRate:      `status 429`,
		suspended:     `status 403.*suspended`,
	},
	open: func(c *cell, k credential) backend {
		return func(channel, text string) outcome {
			body := fmt.Sprintf(`{"tenant":%q,"channel":%q,"data":%q}`, c.tenant, channel, text)
			return outcomeOf(post(c.t, "http://"+c.east.app+"/v1/publish", body, "Authorization", "Bearer "+k.secret))
		}
	},
}

var grpcBackend = &backendProtocol{
	issue: issueKey,
	refusals: map[refusal]string{
		badCredential: `^unauthenticated`,
		wrongTenant:   `^permission_denied`,
		denied:        `^permission_denied.*scope`,
		overRate:      `^resource_exhausted`,
		suspended:     `^permission_denied.*suspended`,
	},
	open: func(c *cell, k credential) backend {
		transport := &http.Transport{Protocols: new(http.Protocols)}
		transport.Protocols.SetUnencryptedHTTP2(true)
		c.closers = append(c.closers, transport.CloseIdleConnections)
		stub := connect.NewClient[appv1.PublishRequest, appv1.PublishResponse](&http.Client{Transport: transport},
			"http://"+c.east.app+"/hawser.app.v1.App/Publish", connect.WithGRPC())
		return func(channel, text string) outcome {
			request := connect.NewRequest(&appv1.PublishRequest{
				Tenant:  c.tenant,
				Channel: channel,
				Data:    fmt.Appendf(nil, "%q", text),
			})
			request.Header().Set("Authorization", "Bearer "+k.secret)
			if _, err := stub.CallUnary(testkit.Context(c.t), request); err != nil {
				return outcome(err.Error())
			}
			return ""
		}
	},
}

var centrifugoBackend = &backendProtocol{
	issue: issueKey,
	refusals: map[refusal]string{
		badCredential: `status 401`,
		wrongTenant:   `status 40[13]`,
		denied:        `scope`,
		overRate:      `"code":111.*messages_per_second.*"temporary":true`,
		suspended:     `suspended`,
	},
	open: func(c *cell, k credential) backend {
		return func(channel, text string) outcome {
			return outcomeOf(post(c.t, "http://"+c.east.app+"/api/publish",
				fmt.Sprintf(`{"channel":%q,"data":%q}`, channel, text), "X-API-Key", k.secret))
		}
	},
}

var pusherBackend = &backendProtocol{
	issue: func(c *cell, tenant string, _ ...string) (credential, func()) {
		k := credential{tenant, c.unique(secretOf(tenant))}
		c.setAppSecret(c.t, c.east, tenant, k.secret)
		return k, func() { c.setAppSecret(c.t, c.east, tenant, secretOf(tenant)) }
	},
	refusals: map[refusal]string{
		badCredential: `status 401`,
		wrongTenant:   `status 401`,
		expired:       `status 401.*(?i:timestamp)`,
		overRate:      `status 429`,
		suspended:     `status 403.*suspended`,
	},
	open: func(c *cell, k credential) backend {
		return func(channel, text string) outcome { return trigger(c, k, time.Now(), channel, text) }
	},
}

func trigger(c *cell, k credential, signed time.Time, channel, text string) outcome {
	path, body := "/apps/"+c.tenant+"/events", fmt.Sprintf(`{"name":"said","channel":%q,"data":%q}`, channel, text)
	query := fmt.Sprintf("auth_key=%s&auth_timestamp=%d&auth_version=1.0&body_md5=%x",
		k.tenant, signed.Unix(), md5.Sum([]byte(body)))
	return outcomeOf(post(c.t, fmt.Sprintf("http://%s%s?%s&auth_signature=%x",
		c.east.Edge, path, query, sign(k.secret, "POST\n"+path+"\n"+query)), body))
}

var natsBackend = &backendProtocol{
	issue: func(c *cell, tenant string, _ ...string) (credential, func()) {
		record, password := tenants.NewNATSCredential("test")
		list, err := json.Marshal([]tenants.NATSCredential{record})
		must(c.t, err)
		c.east.patch(c.t, tenant, `{"nats":{"credentials":%s}}`, list)
		return credential{tenant, password}, func() { c.east.patch(c.t, tenant, `{"nats":null}`) }
	},
	refusals: map[refusal]string{
		badCredential: `(?i)authorization violation|revoked|^disconnected`,
		wrongTenant:   `(?i)permissions violation`,
		overRate:      `"code":429`,
		suspended:     `(?i)authorization violation|revoked|^disconnected`,
	},
	open: openNATS,
}

var natsKeyBackend = &backendProtocol{
	issue: issueKey,
	refusals: map[refusal]string{
		badCredential: natsBackend.refusals[badCredential],
		wrongTenant:   natsBackend.refusals[wrongTenant],
		denied:        `"code":403.*scope`,
		overRate:      natsBackend.refusals[overRate],
		suspended:     natsBackend.refusals[suspended],
	},
	open: openNATS,
}

func openNATS(c *cell, k credential) backend {
	results := make(chan outcome, 64) // more than a check can cause
	nc, err := nats.Connect("tls://"+c.east.nats, nats.RootCAs(filepath.Join(c.dir, "ca.crt")),
		nats.UserInfo(k.tenant, k.secret), nats.NoReconnect(), nats.Timeout(testkit.Patience),
		nats.ErrorHandler(func(_ *nats.Conn, _ *nats.Subscription, err error) { results <- outcome(err.Error()) }),
		nats.ClosedHandler(func(*nats.Conn) { results <- "disconnected" }))
	if err != nil {
		return func(string, string) outcome { return outcome(err.Error()) }
	}
	c.closers = append(c.closers, nc.Close)
	inbox := nats.NewInbox()
	_, err = nc.Subscribe(inbox, func(m *nats.Msg) {
		if strings.Contains(string(m.Data), `"error"`) || len(m.Data) == 0 {
			results <- outcome(fmt.Sprint(string(m.Data), m.Header))
		} else {
			results <- ""
		}
	})
	must(c.t, err)
	return func(channel, text string) outcome {
		if nc.PublishRequest("hw.pub."+c.tenant+"."+channel, inbox, fmt.Appendf(nil, "%q", text)) != nil {
			return "disconnected"
		}
		select {
		case result := <-results:
			return result
		case <-time.After(testkit.Patience):
			return "no response"
		}
	}
}
