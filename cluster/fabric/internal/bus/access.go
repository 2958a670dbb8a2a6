package bus

import (
	"crypto/tls"
	"crypto/x509"
	"math/rand/v2"
	"net"
	"time"

	"github.com/nats-io/nats.go"

	"hawser/proto/textfile"
)

// Access describes how a node connects to NATS, either to an embedded Server or to an
// external URL.
type Access struct {
	NodeID string
	Server Embedded    // nil if NATS is external
	IsLate func() bool // reports whether an overload can explain a timeout; may be nil, and must not block

	URL             string // comma-separated list of servers
	CredentialsFile string
	User, Password  string
	Token           string
	TLS             TLS
	Dialer          nats.CustomDialer // if nil, a net.Dialer is used
	Failover        *Failover         // if nil, each connection chooses its own server
}

// Embedded provides connections to the node's embedded server, or to that of a core node.
type Embedded interface {
	nats.InProcessConnProvider
	// AddClient registers a connection that has failed at first, so that it is retried as soon as a server
	// becomes available.
	AddClient(*nats.Conn)
}

// TLS specifies the PEM files used to connect to an external NATS server. If all fields are
// empty, the URL scheme determines whether TLS is used, and the system's root certificates
// are trusted.
type TLS struct {
	CAFile            string // certificate authorities that sign the servers' certificates
	CertFile, KeyFile string // client certificate and key; set both or neither
}

// natsOptions returns the options that all of the node's NATS connections share, and sets l.dialer.
func (a Access) natsOptions(l *Link) []nats.Option {
	options := []nats.Option{
		nats.CustomInboxPrefix("_INBOX." + a.NodeID),
		nats.RetryOnFailedConnect(true), // nodes and NATS may start in any order
		nats.MaxReconnects(-1),          // keep retrying throughout a NATS outage
		nats.IgnoreAuthErrorAbort(),     // by default, two authentication failures close the connection permanently
		nats.ReconnectWait(reconnectWait),
		nats.ReconnectJitter(reconnectJitter, reconnectJitter),
		nats.ReconnectBufSize(-1), // fail immediately instead of sending stale messages later
		nats.Timeout(DialTimeout),
		nats.PingInterval(pingInterval),
		nats.MaxPingsOutstanding(maxPingsOut),
		nats.FlusherTimeout(writeTimeout),
		nats.ReconnectOnFlusherError(),
	}
	if a.User != "" {
		options = append(options, nats.UserInfo(a.User, a.Password))
	}
	if a.Token != "" {
		options = append(options, nats.Token(a.Token))
	}
	if a.Server != nil {
		// An in-process connection uses net.Pipe, which is unbuffered. It cannot deadlock,
		// for two reasons: the server's read loop never writes (see flushClients(0) in
		// nats-server 2.15.2), and data connections publish only barriers, which the server delays
		// by at most milliseconds (stalledWait). Verify both assumptions when upgrading NATS.
		return append(options,
			nats.InProcessServer(countingServer{a.Server, &l.Dials, a.IsLate}),
			nats.CustomReconnectDelay(embeddedReconnectDelay),
			nats.Timeout(writeTimeout), // the server has just accepted the connection, so it is at worst slow
		)
	}
	if textfile.IsPEM(a.CredentialsFile) {
		text, _ := textfile.Read(a.CredentialsFile) // cannot fail for PEM text
		options = append(options, nats.UserCredentialBytes([]byte(text)))
	} else if a.CredentialsFile != "" {
		options = append(options, nats.UserCredentials(a.CredentialsFile))
	}
	if a.TLS.CAFile != "" || a.TLS.CertFile != "" {
		options = append(options, a.TLS.option())
	}
	var dialer nats.CustomDialer = &net.Dialer{Timeout: DialTimeout}
	if a.Dialer != nil {
		dialer = a.Dialer
	}
	dialer = abortingDialer{dialer, &l.Dials, a.IsLate}
	if a.Failover == nil {
		return append(options, nats.SetCustomDialer(dialer))
	}
	l.dialer = &linkDialer{failover: a.Failover, dialer: dialer}
	return append(options,
		nats.SetCustomDialer(l.dialer),
		nats.CustomReconnectDelay(l.dialer.endRound),
		nats.LameDuckModeHandler(l.dialer.handleLameDuck),
	)
}

// embeddedReconnectDelay lets the first attempt start at once, because another core node is usually available.
func embeddedReconnectDelay(attempt int) time.Duration {
	if attempt <= 1 {
		return time.Millisecond
	}
	return reconnectDelay()
}

func reconnectDelay() time.Duration { return reconnectWait + rand.N(reconnectJitter) }

// option returns a NATS option that reads the files for each connection, so that renewed
// certificates take effect.
func (t TLS) option() nats.Option {
	var certificate nats.TLSCertHandler
	var authorities nats.RootCAsHandler
	if t.CertFile != "" {
		certificate = func() (tls.Certificate, error) { return textfile.KeyPair(t.CertFile, t.KeyFile) }
	}
	if t.CAFile != "" {
		authorities = func() (*x509.CertPool, error) {
			pool := x509.NewCertPool()
			return pool, textfile.AddAuthorities(t.CAFile, pool)
		}
	}
	return nats.ClientTLSConfig(certificate, authorities)
}
