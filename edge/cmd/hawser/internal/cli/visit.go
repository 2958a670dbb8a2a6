package cli

import (
	"bytes"
	"cmp"
	"context"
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
)

const (
	defaultSocket = "ws://127.0.0.1:8080"
	visitTimeout  = 10 * time.Second // to be connected, or to have an answer
)

// visitor is how pub and sub reach a node: over a WebSocket, with the rights
// that a client with the same token has.
type visitor struct {
	url, tokenFile string
	stderr         io.Writer
	connected      bool   // once; owned by the client's handlers, as told
	told           string // the last reason for being away
}

func newVisitor(p command.Process, cmd *cobra.Command) *visitor {
	v := &visitor{stderr: p.Stderr}
	cmd.Flags().StringVar(&v.url, "url", defaultSocket, "where clients connect, without a path")
	cmd.Flags().StringVar(&v.tokenFile, "token-file", "", "`file` of a client's token, as hawser token gen prints it; dev needs none")
	return v
}

// say writes a line for the person at the terminal.
func (v *visitor) say(format string, args ...any) {
	fmt.Fprintln(v.stderr, "hawser:", command.Printable(fmt.Sprintf(format, args...)))
}

// connect returns a client that Close must end. end is called when there is no
// use in waiting any longer: the node sends the client away for good, or the
// address had no listener from the start.
func (v *visitor) connect(ctx context.Context, tenant string, end context.CancelCauseFunc) (*client.Client, error) {
	if err := names.CheckTenant(tenant); err != nil {
		return nil, command.Usage(err)
	}
	path := "/ws/" + tenant
	cfg := client.Config{URL: strings.TrimSuffix(strings.TrimSuffix(v.url, "/"), path) + path, Name: "hawser",
		Logger:  slog.New(slog.DiscardHandler), // all of it is said here
		OnState: func(_ context.Context, change client.StateChange) { v.changed(change, end) },
		OnGap: func(context.Context, client.Gap) error {
			v.say("publications are missing here")
			return nil
		}}
	if v.tokenFile != "" {
		token, err := command.ReadSecret("--token-file", v.tokenFile)
		if err != nil {
			return nil, command.Usage(err)
		}
		cfg.Token = func(context.Context, client.TokenReason) (string, error) { return token, nil }
	}
	c, err := client.New(cfg)
	if err != nil {
		return nil, command.Usage(err)
	}
	limited, cancel := context.WithTimeoutCause(ctx, visitTimeout, fmt.Errorf("no connection within %v", visitTimeout))
	defer cancel()
	if err := c.Connect(limited); err != nil {
		leave(c)
		return nil, command.Error(fmt.Errorf("%s: %w", cfg.URL, cmp.Or(context.Cause(ctx), err)))
	}
	return c, nil
}

// changed prints that the connection is lost, and that it is back. Before the
// first one the error of connect says all there is to say.
func (v *visitor) changed(change client.StateChange, end context.CancelCauseFunc) {
	var dial *net.OpError
	switch {
	case change.To == client.Connected:
		if v.told != "" {
			v.say("connected again")
		}
		v.connected, v.told = true, ""
	case change.To == client.Failed:
		end(change.Err)
	case change.To == client.Suspended && !v.connected && errors.As(change.Err, &dial) && dial.Op == "dial":
		end(fmt.Errorf("%w: is the node up, and --url where its clients connect?", dial))
	case change.To == client.Suspended && v.connected && change.Err.Error() != v.told: // once for each reason: this may last
		v.told = change.Err.Error()
		v.say("connection lost, trying again: %v", change.Err)
	}
}

// errCounted ends sub after --count publications.
var errCounted = errors.New("all were printed")

// leave closes c. A socket that does not end in time ends with the process.
func leave(c *client.Client) {
	ctx, cancel := context.WithTimeout(context.Background(), visitTimeout)
	defer cancel()
	_ = c.Close(ctx)
}

func newPub(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "pub TENANT CHANNEL DATA",
		Short: "Publish to a channel, as a client does",
		Long: "pub publishes over a WebSocket, where the channel's rule and the token let clients do that; in\n" +
			"dev they do. Applications publish with any NATS client: hawser explain channel names the subject.",
		Example: `  hawser pub demo chat '{"text":"hello"}'`,
		Args:    cobra.ExactArgs(3),
	}
	v := newVisitor(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, end := context.WithCancelCause(cmd.Context())
		defer end(nil)
		c, err := v.connect(ctx, args[0], end)
		if err != nil {
			return err
		}
		defer leave(c)
		return command.Error(c.Publish(ctx, args[1], []byte(args[2])))
	}
	return cmd
}

func newSub(p command.Process) *cobra.Command {
	count, history := 0, 0
	cmd := &cobra.Command{
		Use:   "sub TENANT CHANNEL",
		Short: "Subscribe to a channel, as a client does, and print its publications, one a line",
		Long: "sub gets what a client with the same token would get, or the error that it would get. It comes\n" +
			"back by itself when the connection breaks. Ctrl-C ends it. Control characters are printed as\n" +
			"\\u001b and so on, which in JSON means the same.",
		Example: "  hawser sub demo chat\n  hawser sub demo chat --history 20",
		Args:    cobra.ExactArgs(2),
	}
	cmd.Flags().IntVar(&count, "count", 0, "end after so many publications; 0: never")
	cmd.Flags().IntVar(&history, "history", 0, "begin with the last so many publications, where the channel has history")
	v := newVisitor(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		ctx, end := context.WithCancelCause(cmd.Context())
		defer end(nil)
		c, err := v.connect(ctx, args[0], end)
		if err != nil {
			return err
		}
		defer leave(c)
		got := 0 // the client calls one handler at a time
		print := func(_ context.Context, pub client.Publication) {
			if got++; count == 0 || got <= count {
				fmt.Fprintln(cmd.OutOrStdout(), line(pub.Data))
			}
			if got == count {
				end(errCounted)
			}
		}
		s, err := c.SubscribeWith(ctx, client.SubscriptionConfig{Channel: args[1], Handler: print, History: history})
		if err != nil {
			return enough(cmp.Or(context.Cause(ctx), err))
		}
		v.say("subscribed to %s of %s", args[1], args[0])
		select {
		case <-s.Done():
			return command.Error(s.Err())
		case <-ctx.Done():
			return enough(context.Cause(ctx))
		}
	}
	return cmd
}

// enough is the error that sub ends with: none after --count publications.
func enough(err error) error {
	if errors.Is(err, errCounted) {
		return nil
	}
	return command.Error(err)
}

// line is a publication on one line: JSON without the line ends between its
// parts, and nothing that a terminal obeys.
func line(data []byte) string {
	var compact bytes.Buffer
	if bytes.ContainsAny(data, "\r\n\t") && json.Compact(&compact, data) == nil {
		data = compact.Bytes()
	}
	return command.Printable(string(data))
}
