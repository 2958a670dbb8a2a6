package access

import (
	"crypto/sha256"
	"crypto/subtle"
	"crypto/x509"
	"encoding/hex"
	"fmt"
	"net/http"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/proto/names"
)

// These headers carry the original caller's identity in a forwarded request. They are
// trusted only if the request has the certificate of a node in the ring. See
// Config.PeerCluster.
const (
	headerActor = "Hawser-Actor"
	headerRole  = "Hawser-Role"
)

// nodeActor is the prefix of the actor name for a caller that is a cluster node. For all
// other certificates, Certificate.matchActor appends a suffix to the name, so that those
// callers cannot be mistaken for nodes.
const nodeActor = "node:"

// Actor is the caller of a request.
type Actor struct {
	Name string // name of the token, certificate or node; "local" if authentication is off
	Role Role
	Via  string // ID of the forwarding node, taken from its certificate
	Node string // ID of the calling node, if the original caller is a node
}

// SetForwardHeaders adds the actor's name and role to the headers of a forwarded request.
// It is used for actors that did not present a bearer token.
func (a Actor) SetForwardHeaders(h http.Header) {
	h.Set(headerActor, a.Name)
	h.Set(headerRole, a.Role.String())
}

// Table authenticates callers and assigns their roles. It is immutable.
type Table struct {
	// Open is true if authentication is off. Every caller then has the admin role.
	Open bool

	tokens       []knownToken
	certificates []Certificate
	highest      Role // highest role of any configured token or certificate
	peerCluster  string
}

type knownToken struct {
	name string
	role Role
	sum  [sha256.Size]byte
}

// Config holds the tokens and certificates that a Table accepts. The fields are documented
// in admin.Config.
type Config struct {
	Tokens       []Token
	TokensFile   string
	Certificates []Certificate
	PeerCluster  string
}

// Open returns true if no credentials are configured. Every caller then has the admin role.
func (c Config) Open() bool {
	return len(c.Tokens) == 0 && c.TokensFile == "" && len(c.Certificates) == 0
}

// Validate returns an error for the first invalid token or certificate. It does not read
// TokensFile.
func (c Config) Validate() error {
	for i, t := range c.Tokens {
		if err := t.validate(); err != nil {
			return fmt.Errorf("admin: Tokens[%d] (%s): %w", i, t.Name, err)
		}
	}
	for i, m := range c.Certificates {
		if err := m.validate(); err != nil {
			return fmt.Errorf("admin: Certificates[%d]: %w", i, err)
		}
	}
	return nil
}

// New builds a Table from cfg. It reads the token file, if one is configured.
func New(cfg Config) (*Table, error) {
	a := &Table{Open: cfg.Open(), certificates: cfg.Certificates, peerCluster: cfg.PeerCluster}
	tokens := cfg.Tokens
	if cfg.TokensFile != "" {
		more, err := readTokens(cfg.TokensFile)
		if err != nil {
			return nil, fmt.Errorf("admin: TokensFile: %w", err)
		}
		tokens = append(tokens[:len(tokens):len(tokens)], more...)
	}
	for _, t := range tokens {
		k := knownToken{name: t.Name, role: t.Role}
		if _, err := hex.Decode(k.sum[:], []byte(t.SHA256)); err != nil {
			return nil, fmt.Errorf("admin: token %s: SHA256: %w", t.Name, err)
		}
		a.tokens = append(a.tokens, k)
		a.highest = max(a.highest, k.role)
	}
	for _, m := range a.certificates {
		a.highest = max(a.highest, m.Role)
	}
	return a, nil
}

// Identify returns the actor that sent r. Invalid credentials are an error, but missing
// credentials are not, because a join request carries its token in the body. A caller
// without credentials gets the role None.
//
// The "forwarded" argument is true if another node sent r on behalf of its own caller. The
// isMember function reports whether a node is in the ring.
func (a *Table) Identify(r *http.Request, forwarded bool, isMember func(node string) bool) (Actor, *api.Error) {
	if a.Open {
		return Actor{Name: "local", Role: Admin}, nil
	}
	if header := r.Header.Get("Authorization"); header != "" {
		return a.byToken(header)
	}
	if r.TLS != nil && len(r.TLS.VerifiedChains) > 0 {
		if caller, ok := a.byCertificate(r, r.TLS.VerifiedChains[0][0], forwarded, isMember); ok {
			return caller, nil
		}
	}
	return Actor{Name: "anonymous"}, nil
}

// byToken authenticates a bearer token. To prevent timing attacks, it compares the token's
// hash with every configured hash in constant time.
func (a *Table) byToken(header string) (Actor, *api.Error) {
	scheme, token, _ := strings.Cut(header, " ")
	if !strings.EqualFold(scheme, "Bearer") || token == "" {
		return Actor{}, api.Errorf(api.ReasonUnauthorized, "unsupported Authorization header; send Authorization: Bearer <token>")
	}
	sum := sha256.Sum256([]byte(strings.TrimSpace(token)))
	caller, found := Actor{}, 0
	for _, k := range a.tokens {
		if subtle.ConstantTimeCompare(sum[:], k.sum[:]) == 1 {
			caller, found = Actor{Name: k.name, Role: k.role}, 1
		}
	}
	if found == 0 {
		return Actor{}, api.Errorf(api.ReasonUnauthorized, "invalid admin token; check that the token is correct and is listed in this node's admin.tokens")
	}
	return caller, nil
}

// byCertificate returns the actor for a verified client certificate. It also reports
// whether the certificate is recognized.
func (a *Table) byCertificate(r *http.Request, c *x509.Certificate, forwarded bool, isMember func(node string) bool) (Actor, bool) {
	if node, ok := a.peerOf(c); ok {
		if !forwarded {
			return Actor{Name: nodeActor + node, Role: Viewer, Node: node}, true
		}
		if !isMember(node) {
			return Actor{Name: "anonymous", Via: node}, true
		}
		return a.forwardedActor(r, node), true
	}
	for _, m := range a.certificates {
		if name, ok := m.matchActor(c); ok {
			return Actor{Name: name, Role: m.Role}, true
		}
	}
	return Actor{}, false
}

// peerOf returns the node ID from the certificate, provided that the certificate belongs to
// a node of this cluster.
func (a *Table) peerOf(c *x509.Certificate) (string, bool) {
	for _, u := range c.URIs {
		if a.peerCluster != "" && u.Scheme == "hawser" && u.Host == a.peerCluster && len(u.Path) > 1 {
			return u.Path[1:], true
		}
	}
	return "", false
}

// forwardedActor returns the original caller of a forwarded request, as reported by the
// forwarding node. The caller's role is capped at the highest role in the local
// configuration. A caller without a role is returned as anonymous, so that its join request
// is not attributed to the forwarding node.
func (a *Table) forwardedActor(r *http.Request, node string) Actor {
	role, err := ParseRole(r.Header.Get(headerRole))
	if err != nil {
		return Actor{Name: "anonymous", Via: node}
	}
	caller := Actor{Name: Clip(r.Header.Get(headerActor)), Role: min(role, max(a.highest, Viewer)), Via: node}
	if id, ok := strings.CutPrefix(caller.Name, nodeActor); ok {
		caller.Node = id
	}
	return caller
}

// Clip makes an untrusted string safe to log. It replaces unprintable characters and
// truncates the string to 128 bytes.
func Clip(s string) string {
	s = strings.Map(func(r rune) rune {
		if names.IsPlain(r) {
			return r
		}
		return '_'
	}, s)
	if len(s) > 128 {
		s = strings.ToValidUTF8(s[:128], "") // drop a partial trailing character
	}
	return s
}
