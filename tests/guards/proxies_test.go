//go:build slow

package guards

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"
)

// The clients of these entrances have no token, and Centrifugo's connect proxy identifies them.
var (
	proxied = &entrance{
		name:    "connect proxy",
		client:  centrifugoSocket,
		byProxy: true,
		tenant:  centrifugoTenant,
	}
	upgradedProxied = &entrance{
		name:     "upgraded connect proxy",
		client:   centrifugoSocket,
		byProxy:  true,
		tenant:   centrifugoTenant,
		upgraded: true,
	}
)

// proxyLogin is the name of the field that marks such a login. The connect hook then supplies the
// grant that a token would have.
const proxyLogin = "proxy_login"

// startProxies returns the value of centrifugo.proxies for a backend that rejects every request that
// contains the word "unwanted". It responds to a login with the result that the client asks for.
func startProxies(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body) // the node ignores the response to an incomplete request
		var request struct{ Data map[string]json.RawMessage }
		switch {
		case strings.Contains(string(body), "unwanted"):
			io.WriteString(w, `{"error":{"code":103,"message":"refused by the proxy"}}`)
		case json.Unmarshal(body, &request) == nil && request.Data[proxyLogin] != nil:
			fmt.Fprintf(w, `{"result":%s}`, request.Data[proxyLogin])
		default:
			io.WriteString(w, "{}")
		}
	}))
	t.Cleanup(server.Close)
	return fmt.Sprintf(`[{type: connect, %s}, {type: subscribe, namespaces: [proxied], %[1]s}, {type: publish, namespaces: [private-proxied], %[1]s}]`,
		fmt.Sprintf("url: %q, timeout: 30s", server.URL))
}

func (k *commander) logInByProxy() (client, outcome) {
	var expires int64
	if k.lifetime != 0 {
		expires = time.Now().Add(k.lifetime).Unix()
	}
	if k.command(`"connect":{"data":{%q:{"user":%q,"expire_at":%d}}}`, proxyLogin, k.user, expires) != "" {
		return k, k.awaitEnd()
	}
	return k, ""
}

// useCentrifugoTenant moves the cell to the only tenant that proxies and namespaces apply to.
func (c *cell) useCentrifugoTenant() {
	if c.tenant != centrifugoTenant {
		c.entrance = new(*c.entrance)
		c.tenant = centrifugoTenant
	}
}

func checkConnectProxy(c *cell) func() { return checkLogins(c, deniedLogin, login{user: "unwanted"}) }

func checkSubscribeProxy(c *cell) func() {
	c.useCentrifugoTenant()
	return checkSubscriptions(c, c.connect(login{}), c.unique("proxied:"), c.unique("proxied:unwanted"))
}

func checkNamespaces(c *cell) func() {
	c.useCentrifugoTenant()
	return checkSubscriptions(c, c.connect(login{}), c.unique("spaced:"), c.unique("spaced.closed:"))
}

func checkPublishProxy(c *cell) func() {
	c.useCentrifugoTenant()
	channel := c.unique("private-proxied:")
	k := c.connect(login{}, channel).(publisher)
	return func() {
		c.wantRefused("a publication that the proxy rejects", k.publish(channel, "unwanted"), denied)
		c.wantAllowed("a publication that the proxy approves", k.publish(channel, "permitted"))
		c.wantStored(channel, "permitted", "unwanted")
	}
}
