package acme

import (
	"crypto/tls"
	"encoding/json"
	"slices"
	"time"

	"hawser/cluster/nodecall"
)

// state is the data that the nodes share. Its JSON encoding is the format of both the state
// file and an exchange, so fields must not be renamed. The two parts have separate versions,
// so that a leader that has not seen the certificate cannot erase it by starting an order.
type state struct {
	Certificate certificate `json:"certificate"`
	Orders      orders      `json:"orders"`
}

// certificate is an issued certificate with its renewal schedule.
type certificate struct {
	Version    int64     `json:"version"`
	Directory  string    `json:"directory"` // directory URL of the CA that issued the certificate
	ChainPEM   string    `json:"chain"`
	KeyPEM     string    `json:"key"`
	ObtainedAt time.Time `json:"obtained_at"`
	RenewAt    time.Time `json:"renew_at"`
	CheckAt    time.Time `json:"check_at"` // when to request renewal information (RFC 9773) again

	pair *tls.Certificate // parsed from ChainPEM and KeyPEM; nil if there is no certificate
}

// orders holds the account key and describes the most recent order.
type orders struct {
	Version    int64       `json:"version"`
	AccountKey []byte      `json:"account_key"` // in PKCS #8 format
	Directory  string      `json:"directory"`
	Request    string      `json:"request"` // see Config.digest
	StartedAt  time.Time   `json:"started_at"`
	Pending    bool        `json:"pending"`     // true until the outcome is known
	Attempts   int         `json:"attempts"`    // number of orders since the last successful order for all names
	Error      string      `json:"error"`       // why the last failed order failed; empty once all names are issued
	RetryAfter time.Time   `json:"retry_after"` // the CA accepts no request before this time; see also Limits
	Challenges []challenge `json:"challenges"`

	Rejected   []string  `json:"rejected"`    // names that the last order omitted, or that made it fail
	Expedited  bool      `json:"expedited"`   // whether the next order skips the backoff
	RefilledAt time.Time `json:"refilled_at"` // when the token bucket is full again; see failureBurst

	Names  []string    `json:"names"`  // the names in the last order
	Open   *openOrder  `json:"open"`   // nil unless a later attempt can continue the last order; never modified
	Limits []rateLimit `json:"limits"` // at most maxLimits; never modified
}

// openOrder is an order that the CA has created and that has not ended.
type openOrder struct {
	URL       string    `json:"url"`
	Key       []byte    `json:"key"` // the key of the new certificate, in PKCS #8 format
	CreatedAt time.Time `json:"created_at"`
}

// rateLimit records that the CA refuses orders for one set of names.
type rateLimit struct {
	Directory string    `json:"directory"`
	Names     []string  `json:"names"` // sorted
	Until     time.Time `json:"until"`
}

// challenge holds the data that a node needs to respond to the CA.
type challenge struct {
	Name             string `json:"name"`
	Token            string `json:"token"`
	KeyAuthorization string `json:"key_authorization"`
}

// nextVersion returns a version that is higher than the given one. It is based on the time,
// so that a node that has lost its state still supersedes older changes.
func nextVersion(last int64, now time.Time) int64 { return max(last+1, now.UnixMicro()) }

// mergeStates returns a state with the newer version of each part.
func mergeStates(own, other *state) (*state, error) {
	merged := own
	if other.Certificate.Version > own.Certificate.Version {
		merged = &state{other.Certificate, own.Orders}
		if err := merged.Certificate.parse(); err != nil {
			return nil, err
		}
	}
	if other.Orders.Version > own.Orders.Version {
		merged = &state{merged.Certificate, other.Orders}
	}
	return merged, nil
}

func (c *certificate) parse() error {
	pair, err := tls.X509KeyPair([]byte(c.ChainPEM), []byte(c.KeyPEM))
	if err == nil {
		c.pair = &pair
	}
	return err
}

// splitNames separates the names that the certificate contains from those that it lacks.
func (c certificate) splitNames(names []string) (covered, missing []string) {
	for _, name := range names {
		if c.pair != nil && slices.Contains(c.pair.Leaf.DNSNames, name) {
			covered = append(covered, name)
		} else {
			missing = append(missing, name)
		}
	}
	return covered, missing
}

// lifetime returns the length of the validity period. The certificate must exist.
func (c certificate) lifetime() time.Duration {
	return c.pair.Leaf.NotAfter.Sub(c.pair.Leaf.NotBefore)
}

// fileCodec is the encoding of the state file.
var fileCodec = nodecall.Codec[*state]{
	Encode: func(s *state) ([]byte, error) { return json.MarshalIndent(s, "", "  ") },
	Decode: func(text []byte) (*state, error) {
		var stored state
		if err := json.Unmarshal(text, &stored); err != nil {
			return nil, err
		}
		return mergeStates(new(state), &stored)
	},
}
