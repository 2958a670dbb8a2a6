package operate

import (
	"cmp"
	"context"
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
	"hawser/proto/support/socketid"
)

func newSession(p command.Process) *cobra.Command {
	return command.Group(&cobra.Command{
		Use:   "session",
		Short: "List, inspect and disconnect sessions",
	}, newSessionList(p), newSessionGet(p), newSessionKick(p), newSessionAutopsy(p), newSessionAudit(p))
}

func newSessionList(p command.Process) *cobra.Command {
	var q api.SessionQuery
	var all bool
	cmd := &cobra.Command{
		Use:     "ls",
		Short:   "List connected sessions",
		Example: "  hawser session ls --tenant demo --user ann",
		Args:    cobra.NoArgs,
	}
	cmd.Flags().StringVar(&q.Tenant, "tenant", "", "list only the sessions of this `tenant`")
	cmd.Flags().StringVar(&q.User, "user", "", "list only the sessions of this `user`")
	cmd.Flags().StringVar(&q.Node, "node", "", "list only the sessions on this `node`")
	cmd.Flags().StringVar(&q.After, "after", "", "start the list after this `TENANT/ID`; use the value printed at the end of the previous page")
	cmd.Flags().IntVar(&q.Limit, "limit", 100, "maximum number of sessions per page, up to 1000")
	cmd.Flags().BoolVar(&all, "all", false, "fetch all pages")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Sessions, error) {
		return listSessions(ctx, c, q, all)
	}, sessionsTable)
}

// listSessions fetches one page of sessions. If the "all" argument is true, it fetches
// every page.
func listSessions(ctx context.Context, c *adminclient.Client, q api.SessionQuery, all bool) (*api.Sessions, error) {
	list, err := c.Sessions(ctx, q)
	for err == nil && all && list.Next != "" {
		q.After = list.Next
		var page *api.Sessions
		if page, err = c.Sessions(ctx, q); err == nil {
			list.Sessions, list.Next = append(list.Sessions, page.Sessions...), page.Next
			if len(page.Unanswered) > 0 {
				list.Unanswered = page.Unanswered
			}
		}
	}
	return list, err
}

func sessionsTable(w io.Writer, s *api.Sessions) {
	fmt.Fprintln(w, "TENANT\tSESSION\tUSER\tNODE\tCONNECTION\tSINCE\tPROTOCOL\tMOVING")
	for _, one := range s.Sessions {
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%s\t%s\t%s\n", one.Tenant, one.Session, command.Dash(one.User), one.Node, one.Generation,
			one.Opened.Format(time.RFC3339), one.Protocol, command.YesNo(one.Moving))
	}
	if len(s.Unanswered) > 0 {
		fmt.Fprintf(w, "\nno response from %s; sessions on unresponsive nodes are not included\n", strings.Join(s.Unanswered, ", "))
	}
	if s.Next != "" {
		fmt.Fprintf(w, "\nmore sessions are available; use --after %s or --all\n", s.Next)
	}
}

func newSessionGet(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "get TENANT ID", Short: "Show a connected session", Args: cobra.ExactArgs(2)}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Session, error) {
		return c.Session(ctx, args[0], args[1])
	}, func(w io.Writer, s *api.Session) {
		command.Row(w, "session", s.Tenant+"/"+s.Session)
		command.Row(w, "user", command.Dash(s.User))
		command.Row(w, "node", s.Node)
		command.Row(w, "connection", strconv.FormatUint(s.Generation, 10))
		command.Row(w, "since", s.Opened.Format(time.RFC3339))
		command.Row(w, "protocol", s.Protocol)
		if s.Protocol == "pusher" {
			command.Row(w, "socket ID", socketid.FromSession(s.Session))
		}
		command.Row(w, "moving", command.YesNo(s.Moving))
		stateRows(w, s.State)
	})
}

func newSessionKick(p command.Process) *cobra.Command {
	var reason string
	cmd := &cobra.Command{
		Use:   "kick TENANT ID",
		Short: "Disconnect a session and prevent it from resuming",
		Args:  cobra.ExactArgs(2),
	}
	cmd.Flags().StringVar(&reason, "reason", "", "reason to record in the audit log")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Kicked, error) {
		return c.KickSession(ctx, args[0], args[1], reason)
	}, func(w io.Writer, k *api.Kicked) {
		absence := "no node, because the session was not connected"
		if len(k.Unanswered) > 0 {
			absence = "no node that responded, so the session may still be connected"
		}
		command.Row(w, "closed on", cmp.Or(k.Node, absence))
		command.Row(w, "blocked on", strings.Join(k.Refusing, ", "))
		command.Row(w, "no response", strings.Join(k.Unanswered, ", "))
	})
}

func newSessionAutopsy(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "autopsy TENANT ID",
		Short: "Show how each connection of a session ended, even after a node crash",
		Args:  cobra.ExactArgs(2),
	}
	return remote.AllowScan(remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Autopsy, error) {
		return c.Autopsy(ctx, args[0], args[1])
	}, autopsyTable))
}

func autopsyTable(w io.Writer, a *api.Autopsy) {
	fmt.Fprintf(w, "%s/%s: %s\n\n", a.Tenant, a.Session, a.Verdict)
	if a.More {
		fmt.Fprintln(w, "older entries are not shown")
	}
	fmt.Fprintln(w, "TIME\tCONNECTION\tNODE\tEVENT")
	for _, e := range a.Entries {
		fmt.Fprintf(w, "%s\t%d\t%s\t%s\n", e.Time.Format("2006-01-02T15:04:05.000Z07:00"), e.Generation, e.Node, e.Text)
	}
}

func newSessionAudit(p command.Process) *cobra.Command {
	cmd := &cobra.Command{
		Use:   "audit",
		Short: "Verify that every connection is accounted for in the session journal",
		Args:  cobra.NoArgs,
	}
	return remote.AllowScan(remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Audit, error) {
		return c.Audit(ctx)
	}, auditTable))
}

func auditTable(w io.Writer, a *api.Audit) {
	command.Row(w, "exact", command.YesNo(a.Exact))
	command.Row(w, "opened", fmt.Sprint(a.Opened))
	command.Row(w, "closed", fmt.Sprint(a.Closed))
	command.Row(w, "open", fmt.Sprint(a.Open))
	if a.Forgotten > 0 {
		command.Row(w, "expired", fmt.Sprint(a.Forgotten))
	}
	command.Row(w, "causes", causesOf(a.Causes))
	fmt.Fprintln(w, "\nNODE\tINCARNATION\tSTATE\tOPENED\tCLOSED\tOPEN\tCAUSES")
	for _, one := range a.Accounts {
		fmt.Fprintf(w, "%s\t%d\t%s\t%d\t%d\t%d\t%s\n", one.Node, one.Incarnation, one.State, one.Opened, one.Closed, one.Open, causesOf(one.Causes))
	}
	for i, problem := range a.Problems {
		if i == 0 {
			fmt.Fprintln(w)
		}
		fmt.Fprintln(w, "! "+problem)
	}
}

// causesOf formats counts by close cause, such as "3 moved, 1 node_lost".
func causesOf(n map[string]uint64) string {
	parts := map[string]int{}
	for name, count := range n {
		parts[name] = int(count)
	}
	return command.Dash(formatStateCounts(parts))
}
