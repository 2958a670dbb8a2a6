package bus

import (
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"syscall"

	"github.com/nats-io/nats.go"
)

// ErrUnreachable marks a failure that can end without a change of the settings.
var ErrUnreachable = errors.New("the server is not available")

// ConnectOnce connects to an external server with the options of a Link, but does not retry. Its error
// names the setting that is probably wrong, or wraps ErrUnreachable.
func (a Access) ConnectOnce() (*nats.Conn, error) {
	connection, err := nats.Connect(a.URL, append(a.natsOptions(new(Link)),
		nats.Name("hawser "+a.NodeID+" setup"),
		nats.RetryOnFailedConnect(false),
		nats.NoReconnect(),
		nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}), // the default prints to the standard error
	)...)
	if err != nil {
		return nil, explainConnect(err)
	}
	return connection, nil
}

func explainConnect(err error) error {
	socket, _ := errors.AsType[*net.OpError](err)
	switch {
	case isLoginFailure(err):
		return explainLogin(err)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w; set nats.tls_ca_file to the certificate of the CA that has signed the server's", err)
	case errors.Is(err, nats.ErrSecureConnWanted):
		return errors.New("the server does not offer TLS, which tls://, nats.tls_ca_file and nats.tls_cert_file require")
	case errors.Is(err, nats.ErrNoServers): // nats.go hides the refusal
		return fmt.Errorf("%w: the connection was refused", ErrUnreachable)
	case os.IsTimeout(err), socket != nil && socket.Op == "dial":
		return fmt.Errorf("%w: %w", ErrUnreachable, err)
	case errors.As(err, new(x509.HostnameError)), errors.As(err, new(x509.CertificateInvalidError)):
		return err
	case errors.Is(err, nats.ErrTLS), socket != nil && socket.Op == "remote error":
		return fmt.Errorf("%w; if the server requires a client certificate, "+
			"check nats.tls_cert_file and nats.tls_key_file", err)
	case errors.Is(err, io.EOF), errors.Is(err, syscall.ECONNRESET): // for example, a proxy without a server behind it
		return fmt.Errorf("%w: it closed the connection", ErrUnreachable)
	}
	return err
}

func isLoginFailure(err error) bool {
	return errors.Is(err, nats.ErrAuthorization) || errors.Is(err, nats.ErrAuthExpired) ||
		errors.Is(err, nats.ErrAuthRevoked)
}

func explainLogin(err error) error {
	return fmt.Errorf("%w: check that the credentials (nats.user and nats.password, nats.token or "+
		"nats.credentials_file) match the NATS server's configuration", err)
}
