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
		Short: "Follow live what happens to a user, a session or a channel, and say what became of a message",
	}, newTraceUser(p), newTraceSession(p), newTraceChannel(p), newTraceMessage(p))
}

func newTraceUser(p command.Process) *cobra.Command {
	var tenant string
	cmd := &cobra.Command{
		Use:   "user USER",
		Short: "Follow the connections of a user: connects, subscriptions, publications, deliveries, closes",
		Args:  cobra.ExactArgs(1),
	}
	cmd.Flags().StringVar(&tenant, "tenant", "", "the `tenant` of the user; without it, the one where the user is connected now")
	return followLive(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (api.TraceQuery, error) {
		var err error
		if tenant == "" {
			tenant, err = tenantOf(ctx, c, args[0])
		}
		return api.TraceQuery{Tenant: tenant, User: args[0]}, err
	})
}

// tenantOf is the one tenant that has a user of this name now.
func tenantOf(ctx context.Context, c *adminclient.Client, user string) (string, error) {
	list, err := c.Sessions(ctx, api.SessionQuery{User: user, Limit: 1000})
	if err != nil {
		return "", err
	}
	if len(list.Sessions) == 0 {
		return "", command.Usagef("no user %s is connected now: name the tenant, such as --tenant acme, to wait for one", user)
	}
	first, last := list.Sessions[0].Tenant, list.Sessions[len(list.Sessions)-1].Tenant // they are in order
	if first != last {
		return "", command.Usagef("%s and %s both have a user %s: choose one by --tenant", first, last, user)
	}
	return first, nil
}

func newTraceSession(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "session TENANT ID", Short: "Follow one session, as trace user does", Args: cobra.ExactArgs(2)}
	return followLive(p, cmd, func(_ context.Context, _ *adminclient.Client, args []string) (api.TraceQuery, error) {
		return api.TraceQuery{Tenant: args[0], Session: args[1]}, nil
	})
}

func newTraceChannel(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "channel TENANT CHANNEL",
		Short: "Follow a channel: subscribers that come and go, and how many got each publication",
		Args:  cobra.ExactArgs(2),
	}
	return followLive(p, cmd, func(_ context.Context, _ *adminclient.Client, args []string) (api.TraceQuery, error) {
		return api.TraceQuery{Tenant: args[0], Channel: args[1]}, nil
	})
}

// followLive makes cmd print events until it is interrupted.
func followLive(p command.Process, cmd *cobra.Command, query func(context.Context, *adminclient.Client, []string) (api.TraceQuery, error)) *cobra.Command {
	var most int
	cmd.Long = cmd.Short + ".\n\nIt prints a line for each event until it is interrupted, and no payloads. While nothing is followed it\n" +
		"costs the nodes nothing. Beyond 500 events at a time, a node leaves some out and says how many.\n" +
		"With -o json each line is a JSON document."
	cmd.Flags().IntVar(&most, "count", 0, "end after so many events; 0 is never")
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
			fmt.Fprintln(cmd.ErrOrStderr(), "the node stopped responding; the trace continues on another node, and some events may be missing")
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
		add("to %s", connections(e.Reached))
	}
	if e.Missed > 0 {
		add("%d missed it", e.Missed)
	}
	if e.Detail != "" {
		parts = append(parts, e.Detail)
	}
	_, err := fmt.Fprintf(command.Lines(w), "%s  %-10s  %-17s  %s\n", e.Time.UTC().Format("15:04:05.000"), command.Dash(e.Node), e.What, strings.Join(parts, ", "))
	return err
}

func connections(n int) string {
	if n == 1 {
		return "1 connection"
	}
	return fmt.Sprintf("%d connections", n)
}

// fates are the states of api.MessageNode, for people.
var fates = map[string]string{"delivered": "delivered it", "forgotten": "read it, and remembers no more", "late": "has not read so far", "idle": "has no subscriber"}

func newTraceMessage(p command.Process) *cobra.Command {
	var byID bool
	cmd := &cobra.Command{
		Use:   "message TENANT CHANNEL SEQ",
		Short: "Say what became of a publication: when it was stored, and how many connections got it",
		Long: "message says when the stream of a channel with history accepted a publication, which nodes have read it,\n" +
			"and how many connections it was queued to, missed it, or have a filter that left it out. SEQ is its number in\n" +
			"the channel, or with --id its Nats-Msg-Id, or the key that it was published with.\n\n" +
			"Nodes remember the newest publications only, as long as edge.hot_bytes has room. Which clients got one is\n" +
			"known only while it happens: hawser trace channel.",
		Args: cobra.ExactArgs(3),
	}
	cmd.Flags().BoolVar(&byID, "id", false, "SEQ is a Nats-Msg-Id, though it is a number")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.MessageTrace, error) {
		seq, err := strconv.ParseUint(args[2], 10, 64)
		if byID || err != nil {
			return c.TraceMessage(ctx, args[0], args[1], 0, args[2])
		}
		if seq == 0 {
			return nil, command.Usagef("SEQ 0: want the number of a publication, from 1")
		}
		return c.TraceMessage(ctx, args[0], args[1], seq, "")
	}, messageTable)
}

func messageTable(w io.Writer, m *api.MessageTrace) {
	command.Row(w, "publication", fmt.Sprintf("%d of %s/%s", m.Seq, m.Tenant, m.Channel))
	command.Row(w, "stored", fmt.Sprintf("%s, by stream %s", m.Stored.UTC().Format(time.RFC3339Nano), m.Stream))
	command.Row(w, "from", senderText(m.Sender))
	command.Row(w, "length", fmt.Sprintf("%d bytes", m.Bytes))
	command.Row(w, "id", m.MessageID)
	fmt.Fprintln(w, "\nNODE\tFATE\tQUEUED TO\tMISSED BY\tFILTERED OUT BY\tSUBSCRIBERS NOW")
	for _, n := range m.Nodes {
		reached, missed, filtered := "?", "?", "?"
		if n.State == "delivered" {
			reached, missed, filtered = strconv.Itoa(n.Reached), strconv.Itoa(n.Missed), strconv.Itoa(n.Filtered)
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%d\n", n.Node, cmp.Or(fates[n.State], n.State), reached, missed, filtered, n.Subscribers)
	}
	if len(m.Unanswered) > 0 {
		fmt.Fprintf(w, "\nno answer from %s\n", strings.Join(m.Unanswered, ", "))
	}
	for i, note := range m.Notes {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, "! "+note)
	}
}

// senderText names the user. Without one it may also have been a client: most channels do not
// keep which.
func senderText(user string) string {
	if user == "" {
		return "an application, or a client that is not named"
	}
	return "user " + user
}
