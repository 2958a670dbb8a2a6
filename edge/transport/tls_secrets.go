package transport

import (
	"bytes"
	"crypto/fips140"
	"crypto/tls"
	"encoding/hex"
	"slices"

	"hawser/edge/transport/tlsrecord"
)

// handoverConfig returns the configuration for handshakes on a tlsTap. It makes crypto/tls report
// each connection's secrets to the connection's own tap. base is cloned for every handshake, so
// later changes to its session ticket keys take effect.
func handoverConfig(base *tls.Config) *tls.Config {
	outer := base.Clone() // generates and rotates the ticket keys unless base has explicit keys
	outer.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		config := base
		if base.GetConfigForClient != nil {
			special, err := base.GetConfigForClient(hello)
			if err != nil {
				return nil, err
			}
			if special != nil {
				config = special
			}
		}
		tap, isTapped := hello.Conn.(*tlsTap)
		if !isTapped || fips140.Enabled() {
			return config, nil
		}
		own := config.Clone()
		own.KeyLogWriter = keyLog{tap}
		hasTicketHooks := own.WrapSession != nil || own.UnwrapSession != nil
		if !offersTLS13(hello) && !hasTicketHooks {
			tap.observeTickets(own, config)
		}
		return own, nil
	}
	return outer
}

// offersTLS13 ignores the version in the hello's header, which cannot select TLS 1.3 (RFC 8446 §4.2.1).
func offersTLS13(hello *tls.ClientHelloInfo) bool {
	const supportedVersions = 43 // the number of the extension
	return slices.Contains(hello.Extensions, supportedVersions) &&
		slices.Contains(hello.SupportedVersions, tls.VersionTLS13)
}

// expireTicketKeys discards the expired automatic keys that observeTickets has used. crypto/tls does so
// only when a configuration is used, and TLS 1.2 clients may stay away for longer than a key's lifetime.
func expireTicketKeys(shared *tls.Config) { _, _ = shared.DecryptTicket(nil, tls.ConnectionState{}) }

// keyLog is the tls.Config.KeyLogWriter of one connection. It keeps the two application traffic
// secrets of TLS 1.3, or the master secret of TLS 1.2, in memory. It ignores all other lines.
type keyLog struct{ tap *tlsTap }

// Write implements io.Writer. Each call contains one line of the form "label client_random
// secret". A line that cannot be parsed leaves the secret unset or wrong, which prevents the
// handover.
func (k keyLog) Write(line []byte) (int, error) {
	var secret *tlsrecord.Secret
	switch s := k.tap.state; {
	case s == nil:
	case bytes.HasPrefix(line, []byte("CLIENT_TRAFFIC_SECRET_0 ")):
		secret = &s.read.secret
	case bytes.HasPrefix(line, []byte("SERVER_TRAFFIC_SECRET_0 ")):
		secret = &s.written.secret
	case bytes.HasPrefix(line, []byte("CLIENT_RANDOM ")):
		secret = &s.master
	}
	if secret != nil {
		*secret, _ = hex.AppendDecode((*secret)[:0], bytes.TrimSpace(line[bytes.LastIndexByte(line, ' '):]))
	}
	return len(line), nil
}

// observeTickets makes a TLS 1.2 handshake with the configuration "own" take its master secret from the
// client's ticket, because crypto/tls logs no secret when it resumes a session. If it rejects the ticket,
// the key log replaces that secret. The configuration "shared" holds the ticket keys of all connections,
// so a result of GetConfigForClient must either be reused or have explicit keys.
func (t *tlsTap) observeTickets(own, shared *tls.Config) {
	own.WrapSession = shared.EncryptTicket
	own.UnwrapSession = func(ticket []byte, cs tls.ConnectionState) (*tls.SessionState, error) {
		session, err := shared.DecryptTicket(ticket, cs)
		if session != nil && t.state != nil {
			t.state.master = appendMasterSecret(t.state.master[:0], session)
		}
		return session, err
	}
}

// appendMasterSecret appends the secret of a session to dst. It relies on the encoding that crypto/tls
// describes in its source. If that changes, the secret is wrong, which prevents the handover.
func appendMasterSecret(dst tlsrecord.Secret, session *tls.SessionState) tlsrecord.Secret {
	const lengthOffset = 2 + 1 + 2 + 8 // after the version, the type, the cipher suite and the time
	encoded, _ := session.Bytes()
	defer clear(encoded)
	if len(encoded) <= lengthOffset {
		return dst
	}
	length, rest := int(encoded[lengthOffset]), encoded[lengthOffset+1:]
	return append(dst, rest[:min(length, len(rest))]...)
}
