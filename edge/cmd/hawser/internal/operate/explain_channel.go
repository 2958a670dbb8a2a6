package operate

import (
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
)

func newExplainChannel(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:     "channel TENANT CHANNEL",
		Short:   "Show a channel's rule, NATS subject, subscribers and history or state",
		Example: "  hawser explain channel demo chat",
		Args:    cobra.ExactArgs(2),
	}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Channel, error) {
		return c.Channel(ctx, args[0], args[1])
	}, channelTable)
}

// ruleOrigin describes where a rule is configured.
func ruleOrigin(r *api.ChannelRule) string {
	origin := fmt.Sprintf("channels[%d], pattern %q", r.Number-1, r.Pattern)
	switch {
	case r.Number == 0:
		return fmt.Sprintf("implied by pusher.apps, pattern %q", r.Pattern)
	case r.Implied:
		return origin + ", adjusted by pusher.apps"
	}
	return origin
}

func channelTable(w io.Writer, c *api.Channel) {
	command.Row(w, "channel", c.Tenant+"/"+c.Channel)
	command.Row(w, "NATS subject", c.Subject)
	if r := c.Rule; r != nil {
		command.Row(w, "rule", ruleOrigin(r))
		command.Row(w, "subscribe", r.Subscribe)
		command.Row(w, "publish", publishText(r))
		command.Row(w, "class", classText(r))
		if r.Home != "" {
			command.Row(w, "regions", "shared, stored in "+r.Home)
		} else if r.Shared {
			command.Row(w, "regions", "shared")
		}
		if r.Class != "state" {
			command.Row(w, "slow policy", r.Slow)
		}
	}
	if h := c.History; h != nil {
		command.Row(w, "history", keptText(h))
	}
	if s := c.State; s != nil {
		command.Row(w, "state", fmt.Sprintf("%d keys (%d streaming) in stream %s, %d of %d bytes", s.Keys, s.Streaming, s.Stream, s.Bytes, s.MaxBytes))
		command.Row(w, "position", fmt.Sprintf("incarnation %s, seq %d", s.Incarnation, s.Seq))
	}
	if p := c.Presence; p != nil {
		command.Row(w, "presence", fmt.Sprintf("%d sessions, %d users", p.Sessions, p.Users))
	}
	command.Row(w, "subscribers", fmt.Sprint(c.Subscribers))
	fmt.Fprintln(w, "\nNODE\tSUBSCRIBERS\tLAST SEQ READ")
	for _, n := range c.Nodes {
		fmt.Fprintf(w, "%s\t%d\t%s\n", n.Node, n.Subscribers, orDash(n.ReadSeq))
	}
	if len(c.Unanswered) > 0 {
		fmt.Fprintf(w, "\nno response from %s; subscribers on unresponsive nodes are not included\n", strings.Join(c.Unanswered, ", "))
	}
	for i, option := range c.RuleOptions {
		if i == 0 {
			fmt.Fprintln(w, "\nRULE OPTION\tVALUE")
		}
		command.Row(w, option.Key, command.Dash(option.Value))
	}
	for i, note := range c.Notes {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, "! "+note)
	}
}

func publishText(r *api.ChannelRule) string {
	if r.Publish == "refuse" {
		return r.Publish
	}
	return r.Publish + ", to the " + r.PublishTo
}

func classText(r *api.ChannelRule) string {
	if r.Class == "state" {
		return "state: a map of keys that every subscriber receives"
	}
	if r.HistoryMessages == 0 {
		return r.Class + ": delivered at most once, no history"
	}
	return fmt.Sprintf("%s: retains %s for %s", r.Class, formatPublicationCount(uint64(r.HistoryMessages)), command.Seconds(r.HistorySeconds))
}

func keptText(h *api.ChannelHistory) string {
	if h.Messages == 0 {
		return "no publications yet in stream " + h.Stream
	}
	return fmt.Sprintf("%s in stream %s, sequence %d to %d, last published at %s", formatPublicationCount(uint64(h.Messages)), h.Stream, h.FirstSeq, h.LastSeq, h.LastTime.UTC().Format(time.RFC3339))
}

func formatPublicationCount(n uint64) string {
	if n == 1 {
		return "1 publication"
	}
	return fmt.Sprintf("%d publications", n)
}

// orDash formats n, or returns "-" if n is 0.
func orDash(n uint64) string {
	if n == 0 {
		return "-"
	}
	return fmt.Sprint(n)
}

// stateRows prints the subscriptions and queue statistics of a session's connection.
func stateRows(w io.Writer, s *api.SessionState) {
	if s == nil {
		return
	}
	command.Row(w, "channels", command.Dash(strings.Join(s.Channels, ", ")))
	command.Row(w, "recovering", strings.Join(s.CatchingUp, ", "))
	command.Row(w, "send queue", fmt.Sprintf("%d bytes", s.OutboxBytes))
	command.Row(w, "dropped", formatPublicationCount(uint64(s.Dropped)))
	for _, r := range s.Refusals {
		command.Row(w, "refused", fmt.Sprintf("%s %q: %d %q (count: %d)", r.Command, r.Channel, r.Code, r.Message, r.Count))
	}
}
