package operate

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"hawser/cluster/admin/adminclient"
	"hawser/cluster/admin/api"
	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/cmd/hawser/internal/remote"
	"hawser/proto/support/bytesize"
)

const (
	tenantPage      = 1000
	maxSettingWidth = 100 // characters of a value in the table; PEM keys are longer
)

func newTenantShow(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "show NAME", Short: "Show a tenant's usage and settings, without its secrets", Args: tenantArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, args []string) (*api.Tenant, error) {
		return c.Tenant(ctx, args[0])
	}, tenantTable)
}

func tenantTable(w io.Writer, t *api.Tenant) {
	command.Row(w, "name", t.Name)
	command.Row(w, "state", t.State)
	command.Row(w, "created", command.Instant(t.Created))
	command.Row(w, "modify index", fmt.Sprint(t.ModifyIndex))
	for _, d := range t.Differences {
		command.Row(w, "region "+d.Region, d.Message)
	}
	if t.State == api.TenantRemoved {
		return
	}
	u, limits := t.Usage, typedSettings(t.Settings).Limits
	command.Row(w, "connections", ofLimit(u.Connections, limits.Connections))
	command.Row(w, "messages per second", ofLimit(int64(u.MessagesPerSecond+0.5), limits.MessagesPerSecond))
	command.Row(w, "deliveries per second", fmt.Sprintf("%.0f", u.DeliveriesPerSecond))
	command.Row(w, "history", bytesize.Rounded(u.HistoryBytes))
	command.Row(w, "state channels", bytesize.Rounded(u.StateBytes))
	command.Row(w, "disk", formatDisk(u.DiskBytes))
	command.Row(w, "at limit", strings.Join(u.AtLimit, ", "))
	for _, limit := range slices.Sorted(maps.Keys(u.Refused)) {
		command.Row(w, "refused by "+limit, fmt.Sprintf("%d since %s", u.Refused[limit], command.Instant(u.Since)))
	}
	if len(t.Settings) > 0 {
		fmt.Fprintln(w, "\nSETTING\tVALUE")
		settingRows(w, "", map[string]any(t.Settings))
	}
}

// formatDisk formats a tenant's disk space, which is unknown if NATS is external.
func formatDisk(bytes int64) string {
	if bytes == 0 {
		return command.Dash("")
	}
	return bytesize.Rounded(bytes)
}

// settingRows prints one row for each scalar in a JSON value.
func settingRows(w io.Writer, key string, value any) {
	switch value := value.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(value)) {
			settingRows(w, strings.TrimPrefix(key+"."+name, "."), value[name])
		}
	case []any:
		for i, element := range value {
			settingRows(w, fmt.Sprintf("%s[%d]", key, i), element)
		}
	case float64:
		if strings.HasSuffix(key, "_bytes") {
			command.Row(w, key, bytesize.Rounded(int64(value)))
		} else {
			command.Row(w, key, strconv.FormatFloat(value, 'f', -1, 64))
		}
	default:
		text := []rune(fmt.Sprint(value))
		if len(text) > maxSettingWidth {
			text = append(text[:maxSettingWidth], '…')
		}
		command.Row(w, key, string(text))
	}
}

func ofLimit(used, limit int64) string {
	if limit == 0 {
		return fmt.Sprint(used)
	}
	return fmt.Sprintf("%d of %d", used, limit)
}

func newTenantList(p command.Process) *cobra.Command {
	var query adminclient.TenantQuery
	cmd := &cobra.Command{Use: "ls", Short: "List the tenants with their usage and limits", Args: cobra.NoArgs}
	cmd.Flags().StringVar(&query.Prefix, "prefix", "", "list only the tenants whose names start with this `text`")
	cmd.Flags().StringVar(&query.State, "state", "", "list only the tenants in this `state`: active, suspended or removed (default active and suspended)")
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Tenants, error) {
		return allTenants(ctx, c, query)
	}, tenantsTable)
}

// allTenants reads all pages of a query.
func allTenants(ctx context.Context, c *adminclient.Client, query adminclient.TenantQuery) (*api.Tenants, error) {
	query.Limit = tenantPage
	all, err := c.Tenants(ctx, query)
	for err == nil && all.Next != "" {
		query.After = all.Next
		var page *api.Tenants
		if page, err = c.Tenants(ctx, query); err == nil {
			all.Tenants, all.Next = append(all.Tenants, page.Tenants...), page.Next
		}
	}
	return all, err
}

func tenantsTable(w io.Writer, all *api.Tenants) {
	if len(all.Tenants) == 0 {
		fmt.Fprintln(w, "No tenants found. Names that are not registered use the node-wide settings. To register a tenant, run hawser tenant add NAME.")
		return
	}
	fmt.Fprintln(w, "NAME\tSTATE\tPOOL\tCONNECTIONS\tMESSAGES/S\tSTORED\tAT LIMIT")
	for _, t := range all.Tenants {
		s, u := typedSettings(t.Settings), t.Usage
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\t%s\n", t.Name, t.State, command.Dash(s.Pool), ofLimit(u.Connections, s.Limits.Connections),
			ofLimit(int64(u.MessagesPerSecond+0.5), s.Limits.MessagesPerSecond),
			bytesize.Rounded(u.HistoryBytes+u.StateBytes), command.Dash(strings.Join(u.AtLimit, ", ")))
	}
	for _, t := range all.Tenants {
		for _, d := range t.Differences {
			fmt.Fprintf(w, "\n! %s\n", command.Printable(d.Message))
		}
	}
}

func newTenantUsage(p command.Process) *cobra.Command {
	cmd := &cobra.Command{Use: "usage", Short: "Show the usage of all tenants, starting with the tenant that has the most connections", Args: cobra.NoArgs}
	return remote.View(p, cmd, func(ctx context.Context, c *adminclient.Client, _ []string) (*api.Tenants, error) {
		all, err := allTenants(ctx, c, adminclient.TenantQuery{})
		if err == nil {
			slices.SortStableFunc(all.Tenants, func(a, b api.Tenant) int {
				return cmp.Or(cmp.Compare(b.Usage.Connections, a.Usage.Connections), cmp.Compare(b.Usage.MessagesPerSecond, a.Usage.MessagesPerSecond),
					cmp.Compare(b.Usage.HistoryBytes+b.Usage.StateBytes, a.Usage.HistoryBytes+a.Usage.StateBytes))
			})
		}
		return all, err
	}, usageTable)
}

func usageTable(w io.Writer, all *api.Tenants) {
	fmt.Fprintln(w, "NAME\tCONNECTIONS\tMESSAGES/S\tDELIVERIES/S\tHISTORY\tSTATE CHANNELS\tDISK\tREFUSED\tAT LIMIT")
	for _, t := range all.Tenants {
		limits, u, refused := typedSettings(t.Settings).Limits, t.Usage, uint64(0)
		for _, n := range u.Refused {
			refused += n
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%.0f\t%s\t%s\t%s\t%d\t%s\n", t.Name, ofLimit(u.Connections, limits.Connections), ofLimit(int64(u.MessagesPerSecond+0.5), limits.MessagesPerSecond),
			u.DeliveriesPerSecond, bytesize.Rounded(u.HistoryBytes), bytesize.Rounded(u.StateBytes),
			formatDisk(u.DiskBytes), refused, command.Dash(strings.Join(u.AtLimit, ", ")))
	}
}
