package bus

import (
	"net"

	"github.com/nats-io/nats.go"

	"hawser/cluster/fabric/embedded"
)

// Access is how a node connects to NATS: to Server, or to URL.
type Access struct {
	NodeID string
	Server *embedded.Server // nil: an external NATS

	URL             string // several with commas between
	CredentialsFile string
	User, Password  string
	Token           string
	TLS             TLS
	Dialer          nats.CustomDialer // nil: net.Dialer
}

// TLS has the PEM files for an external NATS. All empty leaves it to URL's
// scheme and the system's authorities.
type TLS struct {
	CAFile            string // authorities that sign the servers' certificates
	CertFile, KeyFile string // this node's certificate; both or none
}

// options are those of every link.
func (a Access) options() []nats.Option {
	options := []nats.Option{
		nats.CustomInboxPrefix("_INBOX." + a.NodeID),
		nats.RetryOnFailedConnect(true), // nodes and NATS may start in any order
		nats.MaxReconnects(-1),          // a node outlives an outage of NATS
		nats.IgnoreAuthErrorAbort(),     // two refusals would close it for good; the password may be put right at the server
		nats.ReconnectWait(reconnectWait),
		nats.ReconnectJitter(reconnectSpan, reconnectSpan),
		nats.ReconnectBufSize(-1), // fail at once: no burst of stale messages later
		nats.Timeout(DialTimeout),
		nats.PingInterval(pingInterval),
		nats.MaxPingsOutstanding(2),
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
		// It uses net.Pipe, which has no buffer. That cannot deadlock: the server's read
		// loop never writes (nats-server 2.15.2, flushClients(0)), and data links never
		// publish. Check both again with a new version of NATS.
		return append(options, nats.InProcessServer(a.Server))
	}
	if a.CredentialsFile != "" {
		options = append(options, nats.UserCredentials(a.CredentialsFile))
	}
	if a.TLS.CAFile != "" {
		options = append(options, nats.RootCAs(a.TLS.CAFile))
	}
	if a.TLS.CertFile != "" {
		options = append(options, nats.ClientCert(a.TLS.CertFile, a.TLS.KeyFile))
	}
	var dialer nats.CustomDialer = &net.Dialer{Timeout: DialTimeout}
	if a.Dialer != nil {
		dialer = a.Dialer
	}
	return append(options, nats.SetCustomDialer(prompt{dialer}))
}
