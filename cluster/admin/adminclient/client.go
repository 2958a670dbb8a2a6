package adminclient

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"hawser/proto/names"
)

// Default values for Config.
const (
	DefaultAttempts = 8                      // the attempts take about 10s in total, which is longer than a leader election
	DefaultPause    = 200 * time.Millisecond // delay before the first retry
	maxPause        = 3 * time.Second
)

// Config specifies how to reach a cluster.
type Config struct {
	// URLs lists the admin addresses of one or more nodes, such as http://127.0.0.1:8090.
	// One address is enough, but additional addresses allow the client to fail over.
	URLs []string
	// Token is the bearer token. If it is empty, no Authorization header is sent.
	Token string
	// ClusterID is the ID of the intended cluster. If it is set, a cluster with a different
	// ID rejects changes from this client.
	ClusterID string
	// HTTP is the client that sends the requests. Its Transport may present a client
	// certificate. Its Timeout must be 0 for event streams and long polls to work. The
	// default is http.DefaultClient.
	HTTP *http.Client
	// Attempts is the maximum number of attempts per call. The default is 8.
	Attempts int
	// Pause is the delay before the first retry. It doubles with each retry, up to 3s. The
	// default is 200ms.
	Pause time.Duration
}

// Client sends requests to the admin API. Create one with New.
type Client struct {
	// Immutable after New.
	cfg  Config
	urls []string
	http *http.Client

	next atomic.Uint32 // index of the address that most recently responded
}

// New validates cfg and returns a Client. It does not send any requests.
func New(cfg Config) (*Client, error) {
	c := &Client{cfg: cfg, http: cfg.HTTP}
	if len(cfg.URLs) == 0 {
		return nil, errors.New("adminclient: URLs must contain at least one address, such as http://127.0.0.1:8090")
	}
	for _, raw := range cfg.URLs {
		u, err := url.Parse(raw)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, fmt.Errorf("adminclient: URL %q must have the form http://host:port or https://host:port", names.RedactURLs(raw))
		}
		c.urls = append(c.urls, strings.TrimSuffix(raw, "/"))
	}
	if c.http == nil {
		c.http = http.DefaultClient
	}
	if c.cfg.Attempts <= 0 {
		c.cfg.Attempts = DefaultAttempts
	}
	if c.cfg.Pause <= 0 {
		c.cfg.Pause = DefaultPause
	}
	return c, nil
}

// Option modifies a single call.
type Option func(*options)

type options struct {
	dryRun      bool
	ifMatch     uint64
	consistency string
	key         string
	recent      int
	settings    string
}

// DryRun makes a call validate a change and return its effect without applying the change.
func DryRun() Option { return func(o *options) { o.dryRun = true } }

// IfMatch makes a change succeed only if the current modify_index equals the given value.
// For a change to a node, the index of the node's record is compared. For any other change,
// the index of the cluster state is compared. If the value is 0, the change is
// unconditional.
func IfMatch(modifyIndex uint64) Option { return func(o *options) { o.ifMatch = modifyIndex } }

// Consistency sets the consistency level of a read to "stale", "leader" or "linearizable".
// By default, the leader serves the read if the cluster has a leader.
func Consistency(c string) Option { return func(o *options) { o.consistency = c } }

// IdempotencyKey sets the idempotency key of a change. A later call with the same key is
// treated as a retry, even if it comes from another process. By default, each call
// generates a random key.
func IdempotencyKey(key string) Option { return func(o *options) { o.key = key } }

// Recent makes [Client.Events] start with up to n past events, if the node still retains
// them. By default, only new events are delivered.
func Recent(n int) Option { return func(o *options) { o.recent = n } }
