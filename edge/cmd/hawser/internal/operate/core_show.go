package operate

import (
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"hawser/cluster/admin/api"
	"hawser/cluster/admin/checkup"
	"hawser/edge/cmd/hawser/internal/command"
)

// coreReport is the output of "hawser cluster core".
type coreReport struct {
	Requested   *api.Core    `json:"requested,omitempty"` // nil for a full mesh and for external NATS
	Nodes       []coreNode   `json:"nodes"`
	ClientNodes int          `json:"client_nodes"`
	Pending     string       `json:"pending,omitempty"`
	Outcome     *api.Outcome `json:"outcome,omitempty"` // nil unless the command requested a change
}

type coreNode struct {
	ID          string `json:"id"`
	State       string `json:"state"`
	Zone        string `json:"zone"`
	Weight      uint32 `json:"weight"`
	ServerUp    *bool  `json:"server_up"`             // nil if unknown
	Voter       *bool  `json:"voter"`                 // nil if unknown
	Unreachable bool   `json:"unreachable,omitempty"` // without a quorum, State cannot show this
}

func newCoreReport(s checkup.State, outcome *api.Outcome) coreReport {
	r := coreReport{Requested: s.Cluster.Core, Pending: s.PendingCoreChange(), Outcome: outcome}
	knowsServers := s.Cluster.NATS != nil && len(s.Cluster.NATS.Servers) > 0
	for _, n := range s.CoreNodes() {
		node := coreNode{ID: n.ID, State: n.State, Zone: n.Zone, Weight: n.Weight, Unreachable: s.HasFailed(n)}
		if node.Unreachable || knowsServers {
			server := s.Server(n.ID)
			node.ServerUp = new(server != nil && server.Up && !node.Unreachable)
		}
		if len(s.Voters.Servers) > 0 {
			node.Voter = new(slices.ContainsFunc(s.Voters.Servers, func(v api.RaftServer) bool {
				return v.ID == n.ID && v.Voter
			}))
		}
		r.Nodes = append(r.Nodes, node)
	}
	for _, n := range s.Nodes.Nodes {
		if isClientNode(n) {
			r.ClientNodes++
		}
	}
	return r
}

func (r coreReport) table(w io.Writer) {
	switch {
	case len(r.Nodes) == 0:
		fmt.Fprintln(w, "the cluster has no core nodes, because NATS is external or standalone")
		return
	case r.Requested == nil:
		command.Row(w, "core nodes", "all nodes (full mesh)")
	default:
		command.Row(w, "core nodes", formatCore(r.Requested))
		command.Row(w, "client nodes", strconv.Itoa(r.ClientNodes))
	}
	command.Row(w, "pending", r.Pending)
	fmt.Fprintf(w, "\nCORE NODE\tSTATE\tZONE\tWEIGHT\tSERVER UP\tVOTER\n")
	for _, n := range r.Nodes {
		state := n.State
		if n.Unreachable && state != "down" && state != "left" {
			state = "unreachable"
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\n",
			n.ID, state, command.Dash(n.Zone), n.Weight, formatKnown(n.ServerUp), formatKnown(n.Voter))
	}
}

func formatKnown(b *bool) string {
	if b == nil {
		return "unknown"
	}
	return command.YesNo(*b)
}

// formatCore formats the requested core nodes, such as "3 requested, including node-1".
func formatCore(core *api.Core) string {
	text := fmt.Sprintf("%d requested", core.Size)
	if len(core.Preferred) > 0 {
		text += ", including " + strings.Join(core.Preferred, ", ")
	}
	return text
}

func isClientNode(n api.Node) bool { return n.NATSRole == api.RoleClient }

func hasClientNodes(all *api.Nodes) bool { return slices.ContainsFunc(all.Nodes, isClientNode) }
