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
	DefaultAttempts = 8                      // about 10s including delays, which outlasts an election
	DefaultPause    = 200 * time.Millisecond // delay before the first retry
	maxPause        = 3 * time.Second
)

// Config specifies how to reach a cluster.
type Config struct {
	// URLs lists the admin addresses of one or more nodes, such as http://127.0.0.1:8090.
	// One address is enough, but more allow the client to fail over.
	URLs []string
	// Token is the bearer token. If it is empty, no Authorization header is sent.
	Token string
	// ClusterID, if set, causes any other cluster to reject changes from this client.
	ClusterID string
	// HTTP sends the requests. Its Transport may present a client certificate. Its Timeout
	// must be 0 for event streams and long polls to work. The default is
	// http.DefaultClient.
	HTTP *http.Client
	// Attempts is the maximum number of attempts per call. The default is 8.
	Attempts int
	// Pause is the delay before the first retry. It doubles with each retry, up to 3s. The
	// default is 200ms.
	Pause time.Duration
}

// Client is a client for the admin API. Create one with New.
type Client struct {
	// Immutable after New.
	cfg  Config
	urls []string
	http *http.Client

	next atomic.Uint32 // index of the address that most recently responded
}

// New validates cfg and returns a Client. It sends no requests.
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
}

// DryRun validates a change and returns its effect without applying it.
func DryRun() Option { return func(o *options) { o.dryRun = true } }

// IfMatch makes a change conditional on a modify_index. For a change to a node, this is the
// index of the node's record. Otherwise it is the index of the cluster state. A value of 0
// sets no condition.
func IfMatch(modifyIndex uint64) Option { return func(o *options) { o.ifMatch = modifyIndex } }

// Consistency sets the consistency level of a read to "stale", "leader" or "linearizable".
// By default, the leader responds if there is one.
func Consistency(c string) Option { return func(o *options) { o.consistency = c } }

// IdempotencyKey sets the idempotency key of a change. A later call with the same key
// counts as a retry, even if it comes from another process. By default, each call generates
// a random key.
func IdempotencyKey(key string) Option { return func(o *options) { o.key = key } }

// Recent makes Events start with up to n past events, if the node still has them. By
// default, Events delivers only new events.
func Recent(n int) Option { return func(o *options) { o.recent = n } }
