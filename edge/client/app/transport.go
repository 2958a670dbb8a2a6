package app

import (
	"net/http"
	"sync"
)

const (
	// maxIdleConnsPerNode replaces the limit of net/http, which is 2. With that limit, most
	// concurrent calls over HTTP/1.1 would open a connection.
	maxIdleConnsPerNode = 256
	maxIdleConns        = 4 * maxIdleConnsPerNode
)

// standardTransport is the original http.DefaultTransport, or nil if another package has already
// replaced it with a different type.
var standardTransport, _ = http.DefaultTransport.(*http.Transport)

// pooledTransport is shared by all clients, so that a short-lived client neither opens connections
// of its own nor leaves any behind. It is created late, so that it has the program's changes to
// standardTransport.
var pooledTransport = sync.OnceValue(func() *http.Transport {
	t := standardTransport.Clone()
	if t.MaxIdleConnsPerHost == 0 { // otherwise, the program has chosen its own limits
		t.MaxIdleConns, t.MaxIdleConnsPerHost = maxIdleConns, maxIdleConnsPerNode
	}
	return t
})

// defaultTransport serves the clients that have no Config.Transport.
type defaultTransport struct{}

// RoundTrip reads http.DefaultTransport for each request, as http.Client does, because tracing and
// mocking libraries replace it at any time.
func (defaultTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	if current := http.DefaultTransport; current != http.RoundTripper(standardTransport) {
		return current.RoundTrip(r)
	}
	return pooledTransport().RoundTrip(r)
}
