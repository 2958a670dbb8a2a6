package textfile

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"
)

// ServerPair is a key pair that a TLS server presents to its clients.
type ServerPair struct {
	tls.Certificate

	name   string // name of the certificate file, for messages
	damage error  // why a part of the chain is unreadable, or nil
}

// ReadServerPair is like KeyPair. The result can also be checked for mistakes that only clients would notice.
func ReadServerPair(certFile, keyFile string) (*ServerPair, error) {
	pair, text, err := readPair(certFile, keyFile)
	if err != nil {
		return nil, err
	}
	p := &ServerPair{Certificate: pair, name: Name(certFile)}
	for i, der := range pair.Certificate {
		parsed, err := x509.ParseCertificate(der)
		if err != nil {
			p.damage = fmt.Errorf("%s: certificate %d of the chain is invalid: %w", p.name, i+1, err)
		} else if i == 0 {
			p.Leaf = parsed // crypto/tls omits the leaf with GODEBUG=x509keypairleaf=0
		}
	}
	// crypto/tls silently skips a block that it cannot decode.
	if max(strings.Count(text, "--BEGIN "), strings.Count(text, "--END ")) > len(decodeBlocks(text)) {
		p.damage = fmt.Errorf("%s: the chain is incomplete, because a PEM block is damaged; "+
			"check that it is complete, is not indented and has kept its line breaks", p.name)
	}
	return p, nil
}

// Check returns the mistake for which clients would reject the certificate at the given time, or nil.
// It ignores the dates of the CAs' certificates, because clients can often build another chain.
func (p *ServerPair) Check(now time.Time) error { return cmp.Or(p.checkLeaf(now), p.damage) }

// CanReplace reports whether a server should switch from the current pair to p. It should unless p has a
// worse mistake. A damaged chain is the lesser mistake, because some clients do not need the missing part.
func (p *ServerPair) CanReplace(current *ServerPair, now time.Time) bool {
	if current == nil || current.checkLeaf(now) != nil {
		return true
	}
	return p.checkLeaf(now) == nil && (p.damage == nil || current.damage != nil)
}

func (p *ServerPair) checkLeaf(now time.Time) error {
	const layout = "2006-01-02 15:04:05 MST"
	leaf := p.Leaf
	isRestricted := len(leaf.ExtKeyUsage)+len(leaf.UnknownExtKeyUsage) > 0
	switch {
	case now.After(leaf.NotAfter):
		return fmt.Errorf("%s: the certificate expired on %s", p.name, leaf.NotAfter.UTC().Format(layout))
	case isRestricted && !slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageServerAuth) &&
		!slices.Contains(leaf.ExtKeyUsage, x509.ExtKeyUsageAny):
		return fmt.Errorf("%s: the certificate is not for servers, because its extended key usage lacks serverAuth", p.name)
	case now.Before(leaf.NotBefore):
		return fmt.Errorf("%s: the certificate is not valid until %s; if that time has passed, correct this machine's clock",
			p.name, leaf.NotBefore.UTC().Format(layout))
	}
	return nil
}
