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
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/proto/names"
	"hawser/proto/textfile"
)

const (
	// DefaultAdmin is where commands look for a node without --admin.
	DefaultAdmin   = "http://127.0.0.1:8090"
	defaultTimeout = 15 * time.Second // of one call, with its repeats
	// adminAttempts is how often a call is tried; with its pauses about 3 s, which
	// outlasts an election, and is short where the host that was named is down.
	adminAttempts = 5
	// DialTimeout bounds one connection: a machine that is cut off does not
	// answer at all, and the next URL must have its turn within --timeout.
	DialTimeout = 2 * time.Second
)

// Access is how a command reaches a cluster: its flags, and the environment.
type Access struct {
	// Immutable after New.
	environ []string

	// Set by the flags.
	urls                      []string
	token                     string
	tokenFile                 string
	caFile, certFile, keyFile string
	Timeout                   time.Duration
	Out                       command.Output

	// Set by the first call of Client, so that later calls start at the node that responded last.
	mu        sync.Mutex
	client    *adminclient.Client
	transport *http.Transport
}

// New gives cmd the flags of a command that speaks to a cluster.
func New(p command.Process, cmd *cobra.Command) *Access {
	r := &Access{environ: p.Environ}
	f := cmd.Flags()
	f.StringSliceVar(&r.urls, "admin", nil, "admin `URLs` of one or more nodes; also "+config.AdminEnv+" (default "+DefaultAdmin+")")
	f.StringVar(&r.token, "token", "", "bearer token, which every user of this machine can see: better --token-file or "+config.AdminTokenEnv)
	f.StringVar(&r.tokenFile, "token-file", "", "`file` of the bearer token")
	f.StringVar(&r.caFile, "ca", "", "PEM `file` of the authority of https:// URLs, instead of the system's; also "+config.AdminCAEnv)
	f.StringVar(&r.certFile, "cert", "", "PEM `file` of a client certificate, instead of a token; with --key; also "+config.AdminCertEnv)
	f.StringVar(&r.keyFile, "key", "", "PEM `file` of the private key of --cert; also "+config.AdminKeyEnv)
	f.DurationVar(&r.Timeout, "timeout", defaultTimeout, "how long one call may take, with its repeats")
	r.Out.AddFlag(cmd)
	return r
}

// Client opens nothing yet. Its errors are the user's to repair.
func (r *Access) Client() (*adminclient.Client, func(), error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.client != nil {
		return r.client, r.transport.CloseIdleConnections, nil
	}
	token, err := r.bearer()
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

// Addresses are those of --admin, else of the environment, else the default.
func (r *Access) Addresses() []string {
	if len(r.urls) > 0 {
		return r.urls
	}
	var urls []string
	for url := range strings.SplitSeq(command.Getenv(r.environ, config.AdminEnv), ",") {
		if url = strings.TrimSpace(url); url != "" {
			urls = append(urls, url)
		}
	}
	if len(urls) > 0 {
		return urls
	}
	return []string{DefaultAdmin}
}

// bearer is the token of --token or --token-file, else of the environment.
func (r *Access) bearer() (string, error) {
	switch {
	case r.token != "" && r.tokenFile != "":
		return "", errors.New("--token and --token-file: want one of them")
	case r.token != "":
		return r.token, nil
	case r.tokenFile == "":
		return command.Getenv(r.environ, config.AdminTokenEnv), nil
	}
	return command.ReadSecret("--token-file", r.tokenFile)
}

// files are those of --ca, --cert and --key, else of the environment. A
// certificate of a flag takes its key from one, too.
func (r *Access) files() (ca, cert, key string) {
	ca, cert, key = cmp.Or(r.caFile, command.Getenv(r.environ, config.AdminCAEnv)), r.certFile, r.keyFile
	if cert == "" && key == "" {
		cert, key = command.Getenv(r.environ, config.AdminCertEnv), command.Getenv(r.environ, config.AdminKeyEnv)
	}
	return ca, cert, key
}

// Transport has the certificates of the flags; its caller closes idle connections.
func (r *Access) Transport() (*http.Transport, error) {
	caFile, certFile, keyFile := r.files()
	transport := http.DefaultTransport.(*http.Transport).Clone()
	transport.DialContext = (&net.Dialer{Timeout: DialTimeout}).DialContext
	tlsConfig := &tls.Config{MinVersion: tls.VersionTLS12}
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
	text, err := textfile.Read(caFile)
	if err != nil {
		return nil, fmt.Errorf("--ca: %w", err)
	}
	tlsConfig.RootCAs = x509.NewCertPool()
	if !tlsConfig.RootCAs.AppendCertsFromPEM([]byte(text)) {
		return nil, fmt.Errorf("--ca: %s has no certificate: want a PEM file", caFile)
	}
	return transport, nil
}

// clientPair is the client certificate of --cert and --key.
func clientPair(certFile, keyFile string) (tls.Certificate, error) {
	if certFile == "" || keyFile == "" {
		return tls.Certificate{}, errors.New("--cert and --key: want both of them")
	}
	pair, err := textfile.KeyPair(certFile, keyFile)
	if err != nil {
		return pair, fmt.Errorf("--cert %s, --key %s: %w", certFile, keyFile, err)
	}
	return pair, nil
}

// Call runs ask for at most --timeout. It prefers a node that knows a leader.
func (r *Access) Call(ctx context.Context, ask func(context.Context, *adminclient.Client) error) error {
	return r.call(ctx, nil, ask)
}

// call is Call. If warnings is not nil, it reports there that no node knows a leader.
func (r *Access) call(ctx context.Context, warnings io.Writer, ask func(context.Context, *adminclient.Client) error) error {
	c, done, err := r.Client()
	if err != nil {
		return err
	}
	defer done()
	ctx, cancel := context.WithTimeoutCause(ctx, r.Timeout, fmt.Errorf("no answer within --timeout %v", r.Timeout))
	defer cancel()
	if warnings != nil || len(r.Addresses()) > 1 {
		if node := r.PreferLeader(ctx, c); node != "" && warnings != nil {
			fmt.Fprintf(warnings, "hawser: warning: no responding node of --admin knows a leader; this is the view of %s, which may be outdated or incomplete\n", command.Printable(node))
		}
	}
	return r.Explain(ask(ctx, c))
}

// PreferLeader calls c.PreferLeader, and leaves most of --timeout to the command.
func (r *Access) PreferLeader(ctx context.Context, c *adminclient.Client) (leaderless string) {
	ctx, cancel := context.WithTimeout(ctx, r.Timeout/4)
	defer cancel()
	return c.PreferLeader(ctx)
}

// Explain returns the cluster's error, or that no node answered, as a sentence that
// says what to do.
func (r *Access) Explain(err error) error {
	var refused *api.Error
	switch {
	case err == nil:
		return nil
	case errors.Is(err, adminclient.ErrUnknownOutcome):
		return fmt.Errorf("%w\ncheck the result before you run the command again", err)
	case errors.As(err, &refused):
		return advise(refused)
	case errors.Is(err, syscall.ECONNREFUSED):
		return fmt.Errorf("no node answers at %s: start one (hawser dev), or name another with --admin or %s", strings.ReplaceAll(names.RedactURLs(strings.Join(r.Addresses(), ",")), ",", ", "), config.AdminEnv)
	}
	return withoutPath(err)
}

// View makes cmd a command that asks and prints. It warns if the node knows no leader.
func View[T any](p command.Process, cmd *cobra.Command, ask func(ctx context.Context, c *adminclient.Client, args []string) (T, error),
	table func(io.Writer, T)) *cobra.Command {
	return view(p, cmd, true, ask, table)
}

func view[T any](p command.Process, cmd *cobra.Command, warn bool, ask func(ctx context.Context, c *adminclient.Client, args []string) (T, error),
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
			answer, err := ask(ctx, c, args)
			if err != nil {
				return err
			}
			return r.Out.Write(cmd.OutOrStdout(), answer, func(w io.Writer) { table(w, answer) })
		})
	}
	return cmd
}
