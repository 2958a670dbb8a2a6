package peer

import (
	"crypto/x509"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"strings"
)

// identityScheme is the scheme of the URI SAN in a node's certificate.
const identityScheme = "hawser"

// Identity holds the cluster name and node ID from a certificate.
type Identity struct{ Cluster, Node string }

// URI returns the URI that the certificate must contain as a subject alternative name.
func (i Identity) URI() *url.URL {
	return &url.URL{Scheme: identityScheme, Host: i.Cluster, Path: "/" + i.Node}
}

// String implements fmt.Stringer.
func (i Identity) String() string { return i.URI().String() }

// NamesNode reports whether c contains a hawser:// URI SAN, even if the URI is malformed or
// refers to another cluster.
func NamesNode(c *x509.Certificate) bool {
	return slices.ContainsFunc(c.URIs, func(u *url.URL) bool { return u.Scheme == identityScheme })
}

// errNoIdentity is returned for a certificate that comes from a trusted CA but is not a
// node certificate.
var errNoIdentity = errors.New("the certificate does not identify a node: it must have a URI SAN of the form hawser://<cluster>/<node>")

// identityOf returns the identity in a certificate. The certificate must contain exactly
// one identity.
func identityOf(c *x509.Certificate) (Identity, error) {
	found := Identity{}
	for _, u := range c.URIs {
		if u.Scheme != identityScheme {
			continue
		}
		i := Identity{Cluster: u.Host, Node: strings.TrimPrefix(u.Path, "/")}
		switch {
		case i.String() != u.String() || !isID(i.Cluster) || !isID(i.Node):
			return Identity{}, fmt.Errorf("invalid URI SAN %q in certificate: must have the form hawser://<cluster>/<node>", u)
		case found != Identity{}:
			return Identity{}, fmt.Errorf("the certificate identifies both %v and %v: it must identify exactly one node", found, i)
		}
		found = i
	}
	if found == (Identity{}) {
		return Identity{}, errNoIdentity
	}
	return found, nil
}
