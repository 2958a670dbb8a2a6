package cli

import (
	"bytes"
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/edge/client"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/proto/names"
	"hawser/proto/textfile"
)

const (
	defaultSocket = "ws://127.0.0.1:8080"
	clientTimeout = 10 * time.Second // timeout for connecting and for closing
)

// cliClient is the WebSocket client of the "pub" and "sub" commands. It has the same
// permissions as any other client with the same token.
type cliClient struct {
	url, tokenFile string
	caFile         string
	stderr         io.Writer
	connected      bool   // whether the client has ever connected; used only by the client's event handlers
	lastReason     string // last reported disconnect reason; used only by the client's handlers
}

func newCLIClient(p command.Process, cmd *cobra.Command) *cliClient {
	v := &cliClient{stderr: p.Stderr}
	cmd.Flags().StringVar(&v.url, "url", defaultSocket, "WebSocket URL of a node, without a path")
	cmd.Flags().StringVar(&v.tokenFile, "token-file", "", "`file` that contains a client token, such as one from \"hawser token gen\" (not required for \"hawser dev\")")
	cmd.Flags().StringVar(&v.caFile, "ca-file", "", "PEM `file` with the root certificates for a wss:// URL; if empty, the system's roots are used")
	return v
}

// printStatus writes a status line to standard error.
func (v *cliClient) printStatus(format string, args ...any) {
	fmt.Fprintln(v.stderr, "hawser:", command.Printable(fmt.Sprintf(format, args...)))
}

// connect returns a connected client, which the caller must close. It calls the "end"
// callback when the client should stop retrying. That happens if the first dial fails or
// the node rejects the client permanently.
func (v *cliClient) connect(ctx context.Context, tenant string, end context.CancelCauseFunc) (*client.Client, error) {
	if err := names.CheckTenant(tenant); err != nil {
		return nil, command.Usage(err)
	}
	path := "/ws/" + tenant
	cfg := client.Config{URL: strings.TrimSuffix(strings.TrimSuffix(v.url, "/"), path) + path, Name: "hawser",
		Logger:  slog.New(slog.DiscardHandler), // the handlers below report all events
		OnState: func(_ context.Context, change client.StateChange) { v.handleStateChange(change, end) },
		OnGap: func(context.Context, client.Gap) error {
			v.printStatus("gap in history: some publications were missed")
			return nil
		}}
	if v.tokenFile != "" {
		token, err := command.ReadSecret("--token-file", v.tokenFile)
		if err != nil {
			return nil, command.Usage(err)
		}
		cfg.Token = func(context.Context, client.TokenReason) (string, error) { return token, nil }
	}
	if v.caFile != "" {
		cfg.TLS = &tls.Config{RootCAs: x509.NewCertPool()}
		if err := textfile.AddAuthorities(v.caFile, cfg.TLS.RootCAs); err != nil {
			return nil, command.Usagef("--ca-file: %v", err)
		}
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, command.Usage(err)
	}
	limited, cancel := context.WithTimeoutCause(ctx, clientTimeout, fmt.Errorf("could not connect within %v", clientTimeout))
	defer cancel()
	if err := c.Connect(limited); err != nil {
		closeClient(c)
		return nil, command.Error(fmt.Errorf("%s: %w", cfg.URL, cmp.Or(context.Cause(ctx), err)))
	}
	return c, nil
}

// handleStateChange reports disconnects and reconnects. It does not print anything before
// the first successful connection, because errors up to that point are returned by the
// connect method.
func (v *cliClient) handleStateChange(change client.StateChange, end context.CancelCauseFunc) {
	var dial *net.OpError
	var untrusted *tls.CertificateVerificationError
	switch {
	case change.To == client.Connected:
		if v.lastReason != "" {
			v.printStatus("reconnected")
		}
		v.connected, v.lastReason = true, ""
	case change.To == client.Failed:
		end(change.Err)
	case change.To == client.Suspended && !v.connected && errors.As(change.Err, &dial) && dial.Op == "dial":
		end(fmt.Errorf("%w; check that the node is running and that --url points to its client port", dial))
	case change.To == client.Suspended && !v.connected && errors.As(change.Err, &untrusted):
		end(fmt.Errorf("%w; check the host name in --url, and pass --ca-file if a private CA issued the certificate", untrusted))
	case change.To == client.Suspended && v.connected && change.Err.Error() != v.lastReason: // report each reason once, because an outage may be long
		v.lastReason = change.Err.Error()
		v.printStatus("connection lost, reconnecting: %v", change.Err)
	}
}

// errCounted stops "hawser sub" once it has printed the number of publications set by
// --count.
var errCounted = errors.New("publication count reached")

// closeClient closes c. If closing times out, the socket stays open until the process
// exits.
func closeClient(c *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), clientTimeout)
	defer cancel()
	_ = c.Close(ctx)
}

func newPub(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pub TENANT CHANNEL DATA",
		Short: "Publish a message to a channel as a client",
		Long: "Publish DATA over a WebSocket connection. The channel rule and the token must allow the client\n" +
			"to publish.",
		Example: `  hawser pub demo chat '{"text":"hello"}'`,
		Args:    cobra.ExactArgs(3),
	}
	var options client.PublishOptions
	cmd.Flags().StringVar(&options.Event, "event", "", "event `name` for subscribers to dispatch on")
	v := newCLIClient(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, end := context.WithCancelCause(cmd.Context())
		defer end(nil)
		c, err := v.connect(ctx, args[0], end)
		if err != nil {
			return err
		}
		defer closeClient(c)
		_, err = c.PublishWith(ctx, args[1], []byte(args[2]), options)
		return command.Error(err)
	}
	return cmd
}

func newSub(p command.Process) *cobra.Command {
	count, history, details := 0, 0, false
	cmd := &cobra.Command{
		Use:   "sub TENANT CHANNEL",
		Short: "Subscribe to a channel as a client and print its publications or state",
		Long: "Print the publications of a channel, one per line, until you press Ctrl-C. Control characters\n" +
			"are printed as JSON escapes such as \\u001b.\n\n" +
			"For a state channel, print a \"set\" line for each key, and then a \"set\", \"append\", \"end\" or\n" +
			"\"delete\" line for each key that changes. The columns are separated by tabs. With --count 1,\n" +
			"print the current keys and exit.",
		Example: "  hawser sub demo chat\n  hawser sub demo chat --history 20\n  hawser sub demo state:board:1 --count 1",
		Args:    cobra.ExactArgs(2),
	}
	cmd.Flags().IntVar(&count, "count", 0, "exit after this many publications or state changes (0 means no limit)")
	cmd.Flags().IntVar(&history, "history", 0, "number of recent publications to print from the channel's history before new publications")
	cmd.Flags().BoolVar(&details, "details", false, "print the time, sequence number and event name before the data, separated by tabs")
	v := newCLIClient(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, end := context.WithCancelCause(cmd.Context())
		defer end(nil)
		c, err := v.connect(ctx, args[0], end)
		if err != nil {
			return err
		}
		defer closeClient(c)
		got := 0 // needs no lock, because the client calls one handler at a time
		print := func(_ context.Context, pub client.Publication) {
			if got++; count == 0 || got <= count {
				line := formatPublication(pub.Data)
				if details {
					line = formatDetails(pub) + line
				}
				fmt.Fprintln(cmd.OutOrStdout(), line)
			}
			if got == count {
				end(errCounted)
			}
		}
		s, err := c.SubscribeWith(ctx, client.SubscriptionConfig{Channel: args[1], Handler: print, History: history})
		var state *client.SharedState
		if errors.Is(err, client.ErrStateChannel) {
			state, err = c.Watch(ctx, args[1])
		}
		if err != nil {
			return subExitError(cmp.Or(context.Cause(ctx), err))
		}
		v.printStatus("subscribed to channel %s in tenant %s", args[1], args[0])
		if state != nil {
			printer := statePrinter{out: cmd.OutOrStdout(), details: details}
			return command.Error(printer.follow(ctx, state, count))
		}
		select {
		case <-s.Done():
			return command.Error(s.Err())
		case <-ctx.Done():
			return subExitError(context.Cause(ctx))
		}
	}
	return cmd
}

// subExitError returns the error that "hawser sub" exits with. Reaching the --count limit
// is not an error.
func subExitError(err error) error {
	if errors.Is(err, errCounted) {
		return nil
	}
	return command.Error(err)
}

// formatDetails returns the columns that --details prints before a publication's data.
func formatDetails(pub client.Publication) string {
	at := "-"
	if !pub.Time.IsZero() {
		at = pub.Time.UTC().Format("2006-01-02T15:04:05.000Z")
	}
	return fmt.Sprintf("%s\t%d\t%s\t", at, pub.Seq, command.Dash(command.Printable(pub.Event)))
}

// formatPublication returns a publication as one printable line. Multi-line JSON is
// compacted, and control characters are escaped.
func formatPublication(data []byte) string {
	var compact bytes.Buffer
	if bytes.ContainsAny(data, "\r\n\t") && json.Compact(&compact, data) == nil {
		data = compact.Bytes()
	}
	return command.Printable(string(data))
}
