package transport

import (
	"crypto/tls"
	"net"
	"testing"
)

// overTLS can be passed in place of an engine name. It selects the poll engine with TLS 1.3.
const overTLS = "poll+tls"

// eachSocket is like eachEngine, but also runs f in the poll engine over TLS.
func eachSocket(t *testing.T, f func(t *testing.T, engine string)) {
	eachEngine(t, f)
	t.Run(overTLS, func(t *testing.T) { f(t, overTLS) })
}

// offerTLS configures the poll engine to terminate TLS, and returns the settings for its clients.
func offerTLS(t *testing.T, c *Config) *tls.Config {
	t.Helper()
	if !pollSupported {
		t.Skip("this system has no poll engine")
	}
	offerHTTP2(t, c)
	c.Engine, c.TLS.NextProtos = "poll", []string{"http/1.1"}
	return &tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}}
}

// open connects to the server. If the rig uses TLS, the handshake runs with the first read or write.
func (r *rig) open() (net.Conn, error) {
	socket, err := net.Dial("tcp", r.addr)
	if err != nil {
		return nil, err
	}
	return r.wrap(socket), nil
}

// wrap adds TLS to a client's socket if the rig uses it.
func (r *rig) wrap(socket net.Conn) net.Conn {
	if r.tls == nil {
		return socket
	}
	return tls.Client(socket, r.tls)
}
