package remote

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/cluster/direct"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/edge/node/setup"
	"hawser/proto/names"
	"hawser/proto/textfile"
)

const (
	// DefaultAdmin is the admin URL to use if neither --admin nor HAWSER_ADMIN is set.
	DefaultAdmin   = "http://127.0.0.1:8090"
	defaultTimeout = 15 * time.Second // for one request, including retries
	// adminAttempts is the maximum number of attempts for each request. With backoff, the
	// attempts take about 3 seconds in total. That is longer than a leader election, but
	// short enough for the command to fail quickly if the host is down.
	adminAttempts = 5
	// DialTimeout limits each connection attempt. Without it, an unreachable machine would
	// use up the whole --timeout, and the next URL would never be tried.
	DialTimeout = 2 * time.Second
)

// Access holds the flags and environment variables that a command uses to reach a cluster.
type Access struct {
	// These fields do not change after New returns.
	environ   []string
	findLocal func() (*setup.Local, error)

	// These fields are set by the flags.
	urls                      []string
	token                     string
	tokenFile                 string
	caFile, certFile, keyFile string
	Timeout                   time.Duration
	Out                       command.Output

	// The admin client is created by the first call to Client and then reused, so that
	// later requests start at the node that responded most recently.
	mu        sync.Mutex
	client    *adminclient.Client
	transport *http.Transport
}

// New adds the admin API flags to cmd and returns an Access that uses them.
func New(p command.Process, cmd *cobra.Command) *Access {
	r := &Access{environ: p.Environ, findLocal: newLocalFinder(p.Environ)}
	f := cmd.Flags()
	f.StringSliceVar(&r.urls, "admin", nil, "admin `URLs` of one or more nodes; can also be set with "+config.AdminEnv+" (default: this machine's node, or "+DefaultAdmin+")")
	f.StringVar(&r.token, "token", "", "admin token; other users of this machine can see command-line arguments, so prefer --token-file or "+config.AdminTokenEnv)
	f.StringVar(&r.tokenFile, "token-file", "", "`file` that contains the admin token")
	f.StringVar(&r.caFile, "ca", "", "PEM `file` that contains the CA certificate to trust instead of the system CAs, or the fingerprint from \"hawser cluster env\"; can also be set with "+config.AdminCAEnv)
	f.StringVar(&r.certFile, "cert", "", "PEM `file` that contains a client certificate to use instead of a token; can also be set with "+config.AdminCertEnv)
	f.StringVar(&r.keyFile, "key", "", "PEM `file` that contains the private key for --cert; can also be set with "+config.AdminKeyEnv)
	f.DurationVar(&r.Timeout, "timeout", defaultTimeout, "timeout for each request, including retries")
	r.Out.AddFlag(cmd)
	return r
}

// Client returns the admin client and a function that closes its idle connections. It does
// not open a connection. Any error that it returns is a usage error.
func (r *Access) Client() (*adminclient.Client, func(), error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.client != nil {
		return r.client, r.transport.CloseIdleConnections, nil
	}
	token, err := r.bearerToken()
	if err != nil {
		return nil, nil, command.Usage(err)
	}
	transport, err := r.Transport()
	if err != nil {
		return nil, nil, command.Usage(err)
	}
	c, err := adminclient.New(adminclient.Config{URLs: r.Addresses(), Token: token, Attempts: adminAttempts,
		HTTP: &http.Client{Transport: transport}})
	if err != nil {
		return nil, nil, command.Usagef("--admin: %w", err)
	}
	r.client, r.transport = c, transport
	return c, transport.CloseIdleConnections, nil
}

// Addresses returns the admin URLs from --admin, HAWSER_ADMIN, this machine's node or
// DefaultAdmin, in that order of precedence.
func (r *Access) Addresses() []string {
	if urls := r.givenAddresses(); len(urls) > 0 {
		return urls
	}
	return []string{cmp.Or(r.local().AdminURL, DefaultAdmin)}
}

// givenAddresses returns the admin URLs from --admin or HAWSER_ADMIN.
func (r *Access) givenAddresses() []string {
	if len(r.urls) > 0 {
		return r.urls
	}
	var urls []string
	for url := range strings.SplitSeq(command.Getenv(r.environ, config.AdminEnv), ",") {
		if url = strings.TrimSpace(url); url != "" {
			urls = append(urls, url)
		}
	}
	return urls
}

// bearerToken returns the token from --token, --token-file, the environment or this machine's node.
func (r *Access) bearerToken() (string, error) {
	switch {
	case r.token != "" && r.tokenFile != "":
		return "", errors.New("--token and --token-file cannot be combined")
	case r.token != "":
		return r.token, nil
	case r.tokenFile == "":
		token := command.Getenv(r.environ, config.AdminTokenEnv)
		if _, cert, _ := r.tlsFilePaths(); token == "" && cert == "" {
			token = r.local().Token
		}
		return token, nil
	}
	return command.ReadSecret("--token-file", r.tokenFile)
}

// tlsFilePaths returns the paths from --ca, --cert and --key, or from the environment. The
// certificate and its key always come from the same source.
func (r *Access) tlsFilePaths() (ca, cert, key string) {
	ca, cert, key = cmp.Or(r.caFile, command.Getenv(r.environ, config.AdminCAEnv), r.local().CAFile), r.certFile, r.keyFile
	if cert == "" && key == "" {
		cert, key = command.Getenv(r.environ, config.AdminCertEnv), command.Getenv(r.environ, config.AdminKeyEnv)
	}
	return ca, cert, key
}

// Transport returns a new HTTP transport that uses the configured certificates. The caller
// must close the transport's idle connections.
func (r *Access) Transport() (*http.Transport, error) {
	caFile, certFile, keyFile := r.tlsFilePaths()
	transport := direct.Transport((&net.Dialer{Timeout: DialTimeout}).DialContext)
	transport.ForceAttemptHTTP2 = true
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12}
	if r.local().AdminURL == "" {
		useProxy(transport)
	}
	if strings.HasPrefix(caFile, authority.PinPrefix) {
		pin, err := authority.ParsePin(caFile)
		if err != nil {
			return nil, fmt.Errorf("--ca: %w", err)
		}
		tlsConfig, caFile = pin.ClientConfig(), ""
	}
	transport.TLSClientConfig = tlsConfig
	if certFile != "" || keyFile != "" {
		pair, err := clientPair(certFile, keyFile)
		if err != nil {
			return nil, err
		}
		tlsConfig.Certificates = []tls.Certificate{pair}
	}
	if caFile == "" {
		return transport, nil
	}
	tlsConfig.RootCAs = x509.NewCertPool()
	if err := textfile.AddAuthorities(caFile, tlsConfig.RootCAs); err != nil {
		return nil, fmt.Errorf("--ca: %w", err)
	}
	return transport, nil
}

// clientPair loads the client certificate from --cert and --key.
func clientPair(certFile, keyFile string) (tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return tls.Certificate{}, errors.New("--cert and --key must be used together")
	}
	pair, err := textfile.KeyPair(certFile, keyFile)
	if err != nil {
		return pair, fmt.Errorf("--cert and --key: %w", err)
	}
	return pair, nil
}

// Call runs the "request" callback with a deadline of --timeout. It prefers a node that is
// in contact with a leader.
func (r *Access) Call(ctx context.Context, request func(context.Context, *adminclient.Client) error) error {
	return r.call(ctx, nil, request)
}

// call implements Access.Call. If none of the nodes is in contact with a leader, a warning
// is written to the given writer, which may be nil.
func (r *Access) call(ctx context.Context, warnings io.Writer, request func(context.Context, *adminclient.Client) error) error {
	c, done, err := r.Client()
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithTimeoutCause(ctx, r.Timeout, fmt.Errorf("no response within --timeout %v", r.Timeout))
	defer cancel()
	if warnings != nil || len(r.Addresses()) > 1 {
		if node := r.PreferLeader(ctx, c); node != "" && warnings != nil {
			fmt.Fprintf(warnings, "hawser: warning: none of the reachable --admin nodes is in contact with a leader; showing the state of %s, which may be outdated or incomplete\n", command.Printable(node))
		}
	}
	return r.Explain(request(ctx, c))
}

// PreferLeader calls c.PreferLeader with a time limit of one quarter of --timeout. The
// remaining time is left for the request.
func (r *Access) PreferLeader(ctx context.Context, c *adminclient.Client) (leaderless string) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout/4)
	defer cancel()
	return c.PreferLeader(ctx)
}

// Explain adds advice for the user to an error from the admin client.
func (r *Access) Explain(err error) error {
	var refused *api.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, adminclient.ErrUnknownOutcome):
		return fmt.Errorf("%w\ncheck the result before you run the command again", err)
	case errors.As(err, &refused):
		return errorWithAdvice(refused)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		return fmt.Errorf("%w\npass the cluster's CA certificate (ca.crt) with --ca or %s", withoutPath(err), config.AdminCAEnv)
	case errors.Is(err, syscall.ECONNREFUSED):
		if advice := r.explainLocalFailure(); advice != nil {
			return advice
		}
		return fmt.Errorf("cannot connect to a node at %s; start a node with hawser dev, or specify a different address with --admin or %s", strings.ReplaceAll(names.RedactURLs(strings.Join(r.Addresses(), ",")), ",", ", "), config.AdminEnv)
	}
	return ErrorWithFlags(withoutPath(err))
}

// View sets up cmd to send a request and print the response. The command warns if the
// responding node is not in contact with a leader.
func View[T any](p command.Process, cmd *cobra.Command, request func(ctx context.Context, c *adminclient.Client, args []string) (T, error),
	table func(io.Writer, T)) *cobra.Command {
	return newViewCommand(p, cmd, true, request, table)
}

// scanTimeout is the default of --timeout for a command that may read the whole session journal.
const scanTimeout = 10 * time.Minute

// AllowScan raises the default of --timeout for a command from View that may read the whole session journal.
func AllowScan(cmd *cobra.Command) *cobra.Command {
	flag := cmd.Flag("timeout")
	flag.DefValue = scanTimeout.String()
	_ = flag.Value.Set(flag.DefValue) // a formatted duration is always valid
	return cmd
}

func newViewCommand[T any](p command.Process, cmd *cobra.Command, warn bool, request func(ctx context.Context, c *adminclient.Client, args []string) (T, error),
	table func(io.Writer, T)) *cobra.Command {
	r := New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		var warnings io.Writer
		if warn {
			warnings = cmd.ErrOrStderr()
		}
		return r.call(cmd.Context(), warnings, func(ctx context.Context, c *adminclient.Client) error {
			answer, err := request(ctx, c, args)
			if err != nil {
				return err
			}
			return r.Out.Write(cmd.OutOrStdout(), answer, func(w io.Writer) { table(w, answer) })
		})
	}
	return cmd
}
