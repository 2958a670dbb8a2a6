package operate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newTrace(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "trace",
		Short: "Trace a tenant, user, session, channel or publication",
	}, newTraceTenant(p), newTraceUser(p), newTraceSession(p), newTraceChannel(p), newTraceMessage(p))
}

func newTraceTenant(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "tenant TENANT",
		Short:   "Trace all clients of a tenant, and the publications of its backend",
		Example: "  hawser trace tenant demo",
		Args:    cobra.ExactArgs(1),
	}
	return followLive(p, cmd, func(_ context.Context, _ *adminclient.Client, args []string) (api.TraceQuery, error) {
		return api.TraceQuery{Tenant: args[0], All: true}, nil
	})
}

func newTraceUser(p command.Process) *cobra.Command {
	var tenant string
	cmd := &cobra.Command{
		Use:     "user [TENANT] USER",
		Short:   "Trace a user's connections, subscriptions, publications and deliveries",
		Example: "  hawser trace user demo ann",
		Args:    cobra.RangeArgs(1, 2),
	}
	cmd.Flags().StringVar(&tenant, "tenant", "", "`tenant` of the user (default: the tenant of the user's current sessions)")
	return followLive(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (api.TraceQuery, error) {
		var err error
		switch {
		case len(args) == 2 && tenant != "":
			err = command.Usagef("specify the tenant either as an argument or with --tenant")
		case len(args) == 2:
			tenant = args[0]
		case tenant == "":
			tenant, err = tenantOf(ctx, c, args[0])
		}
		return api.TraceQuery{Tenant: tenant, User: args[len(args)-1]}, err
	})
}

// tenantOf returns the tenant of the given user's current sessions. It fails unless there
// is exactly one such tenant.
func tenantOf(ctx context.Context, c *adminclient.Client, user string) (string, error) {
	list, err := c.Sessions(ctx, api.SessionQuery{User: user, Limit: 1000})
	if err != nil {
		return "", err
	}
	if len(list.Sessions) == 0 {
		return "", command.Usagef("user %s is not connected; specify --tenant to wait for the user to connect", user)
	}
	first, last := list.Sessions[0].Tenant, list.Sessions[len(list.Sessions)-1].Tenant // the list is sorted by tenant
	if first != last {
		return "", command.Usagef("tenants %s and %s both have a user named %s; specify the tenant with --tenant", first, last, user)
	}
	return first, nil
}

func newTraceSession(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "session TENANT ID", Short: "Trace one session's connections, subscriptions, publications and deliveries", Args: cobra.ExactArgs(2)}
	return followLive(p, cmd, func(_ context.Context, _ *adminclient.Client, args []string) (api.TraceQuery, error) {
		return api.TraceQuery{Tenant: args[0], Session: args[1]}, nil
	})
}

func newTraceChannel(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "channel TENANT CHANNEL",
		Short:   "Trace subscriptions to a channel and deliveries of its publications",
		Example: "  hawser trace channel demo chat --count 50",
		Args:    cobra.ExactArgs(2),
	}
	return followLive(p, cmd, func(_ context.Context, _ *adminclient.Client, args []string) (api.TraceQuery, error) {
		return api.TraceQuery{Tenant: args[0], Channel: args[1]}, nil
	})
}

// followLive configures cmd to print trace events until it is interrupted.
func followLive(p command.Process, cmd *cobra.Command, query func(context.Context, *adminclient.Client, []string) (api.TraceQuery, error)) *cobra.Command {
	var most int
	cmd.Long = cmd.Short + ".\n\n" +
		"The command prints one line for each event until it is interrupted. Payloads are never shown.\n" +
		"Each node buffers up to 500 events, and reports any that it drops."
	cmd.Flags().IntVar(&most, "count", 0, "exit after this many events (0 means no limit)")
	r := remote.New(p, cmd)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		if err := r.Out.Check(); err != nil {
			return err
		}
		c, done, err := r.Client()
		if err != nil {
			return err
		}
		defer done()
		var q api.TraceQuery
		if err := r.Call(cmd.Context(), func(ctx context.Context, c *adminclient.Client) error {
			q, err = query(ctx, c, args)
			return err
		}); err != nil {
			return err
		}
		seen := 0
		write := func(e api.TraceEvent) error {
			if err := writeEvent(cmd.OutOrStdout(), r.Out.Format, e, func(w io.Writer) error { return traceLine(w, e) }); err != nil {
				return err
			}
			if seen++; seen == most {
				return errEnough
			}
			return nil
		}
		for err = c.Trace(cmd.Context(), q, write); errors.Is(err, adminclient.ErrUnresponsive); err = c.Trace(cmd.Context(), q, write) {
			fmt.Fprintln(cmd.ErrOrStderr(), "the node stopped responding; continuing the trace on another node, so some events may be missing")
		}
		switch {
		case errors.Is(err, errEnough):
			return nil
		case cmd.Context().Err() != nil:
			return context.Cause(cmd.Context())
		}
		return r.Explain(err)
	}
	return cmd
}

func traceLine(w io.Writer, e api.TraceEvent) error {
	var parts []string
	add := func(format string, args ...any) { parts = append(parts, fmt.Sprintf(format, args...)) }
	if e.Channel != "" {
		name := e.Channel
		if e.Seq > 0 {
			name += fmt.Sprintf(" #%d", e.Seq)
		}
		parts = append(parts, name)
	}
	if e.Session != "" {
		add("session %s of %s", e.Session, cmp.Or(e.User, "an anonymous user"))
	} else if e.Reached+e.Missed > 0 || e.What == "delivered" {
		add("to %s", formatConnectionCount(e.Reached))
	}
	if e.Missed > 0 {
		add("missed by %d", e.Missed)
	}
	if e.Detail != "" {
		parts = append(parts, e.Detail)
	}
	_, err := fmt.Fprintf(command.Lines(w), "%s  %-10s  %-17s  %s\n", e.Time.UTC().Format("15:04:05.000"), command.Dash(e.Node), e.What, strings.Join(parts, ", "))
	return err
}

func formatConnectionCount(n int) string {
	if n == 1 {
		return "1 connection"
	}
	return fmt.Sprintf("%d connections", n)
}

// deliveryStates maps each value of api.MessageNode.State to a description.
var deliveryStates = map[string]string{"delivered": "delivered", "forgotten": "read; details no longer cached", "late": "not read yet", "idle": "no subscribers"}

func newTraceMessage(p command.Process) *cobra.Command {
	var byID bool
	cmd := &cobra.Command{
		Use:   "message TENANT CHANNEL SEQ",
		Short: "Show when a publication was stored and how many connections received it",
		Long: "Show when a publication was stored in a channel's history and which nodes have read it. For each\n" +
			"node, the output shows how many connections the publication was queued for. It also counts the\n" +
			"connections that filtered the publication out, and those that missed it because they were too\n" +
			"slow or were closing. SEQ is the publication's sequence number in the channel. With --id, SEQ is\n" +
			"instead the publication's Nats-Msg-Id or idempotency key.\n\n" +
			"A node keeps these counts only while the publication is in its cache of recent publications.",
		Example: "  hawser trace message demo chat 42",
		Args:    cobra.ExactArgs(3),
	}
	cmd.Flags().BoolVar(&byID, "id", false, "treat the SEQ argument as a message ID (Nats-Msg-Id), even if it is a number")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.MessageTrace, error) {
		seq, err := strconv.ParseUint(args[2], 10, 64)
		if byID || err != nil {
			return c.TraceMessage(ctx, args[0], args[1], 0, args[2])
		}
		if seq == 0 {
			return nil, command.Usagef("SEQ 0: sequence numbers start at 1")
		}
		return c.TraceMessage(ctx, args[0], args[1], seq, "")
	}, messageTable)
}

func messageTable(w io.Writer, m *api.MessageTrace) {
	command.Row(w, "publication", fmt.Sprintf("%d in %s/%s", m.Seq, m.Tenant, m.Channel))
	command.Row(w, "stored", fmt.Sprintf("%s in stream %s", m.Stored.UTC().Format(time.RFC3339Nano), m.Stream))
	command.Row(w, "from", senderText(m.Sender))
	command.Row(w, "length", fmt.Sprintf("%d bytes", m.Bytes))
	command.Row(w, "id", m.MessageID)
	fmt.Fprintln(w, "\nNODE\tSTATUS\tQUEUED TO\tMISSED BY\tFILTERED OUT BY\tSUBSCRIBERS NOW")
	for _, n := range m.Nodes {
		reached, missed, filtered := "?", "?", "?"
		if n.State == "delivered" {
			reached, missed, filtered = strconv.Itoa(n.Reached), strconv.Itoa(n.Missed), strconv.Itoa(n.Filtered)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d\n", n.Node, cmp.Or(deliveryStates[n.State], n.State), reached, missed, filtered, n.Subscribers)
	}
	if len(m.Unanswered) > 0 {
		fmt.Fprintf(w, "\nno response from %s\n", strings.Join(m.Unanswered, ", "))
	}
	for i, note := range m.Notes {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, "! "+note)
	}
}

// senderText describes the sender of a publication. An empty user ID does not imply that a
// backend sent the publication, because most channels do not record the sender.
func senderText(user string) string {
	if user == "" {
		return "a backend or an unidentified client"
	}
	return "user " + user
}
