package admin

import (
	"context"
	"net/http"
	"strings"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/proto/names"
)

// Regions manages the links to other regions. Invite, Link and Unlink are called on the leader, and
// their errors are of type *api.Error.
type Regions interface {
	RegionTenants
	// Self returns the name of this cluster's region.
	Self() string
	// Describe returns the linked regions as this node sees them, from memory.
	Describe() []api.Region
	// Invite creates a token. A ttl of 0 selects the default lifetime.
	Invite(ctx context.Context, ttl time.Duration) (*api.RegionInvitation, error)
	// Link redeems another region's token.
	Link(ctx context.Context, url, token string) (*api.RegionOutcome, error)
	// Unlink removes this side of a link.
	Unlink(ctx context.Context, region string) (*api.RegionOutcome, error)
}

const (
	maxInvitationSeconds = 7 * 24 * 60 * 60
	// The operation is exempt from Config.Timeout, because it waits for another region.
	linkTimeout         = time.Minute
	maxSummaryFindings  = 20
	maxSummaryTextBytes = 800
)

var regionOperations = []operation{
	{
		id:     "listRegions",
		method: http.MethodGet,
		path:   "/v1/regions",
		role:   access.Viewer,
		place:  reading,
		tag:    "regions",
		summary: "List this region and the linked regions, with the state of each link and each region's " +
			"latest summary.",
		output: api.Regions{},
		serve:  (*Server).listRegions,
	},
	{
		id:      "inviteRegion",
		method:  http.MethodPost,
		path:    "/v1/region-invitations",
		role:    access.Admin,
		place:   onLeader,
		tag:     "regions",
		summary: "Create a token with which one other region can link to this region.",
		input:   api.InviteRegion{},
		output:  api.RegionInvitation{},
		serve:   (*Server).inviteRegion,
	},
	{
		id:     "linkRegion",
		method: http.MethodPost,
		path:   "/v1/regions",
		role:   access.Admin,
		place:  onLeader,
		tag:    "regions",
		long:   true,
		summary: "Link this region to the region that created a token. " +
			"The request can be repeated if its outcome is unknown.",
		input:  api.LinkRegion{},
		output: api.RegionOutcome{},
		serve:  (*Server).linkRegion,
	},
	{
		id:      "unlinkRegion",
		method:  http.MethodDelete,
		path:    "/v1/regions/{region}",
		role:    access.Admin,
		place:   onLeader,
		tag:     "regions",
		summary: "Remove this region's side of a link. The other region is disconnected and cannot connect again.",
		output:  api.RegionOutcome{},
		serve:   (*Server).unlinkRegion,
	},
}

func (s *Server) requireRegions() error {
	if s.deps.Regions == nil {
		return api.Errorf(api.ReasonRefused, "this cluster has no region name; set region.name and region.secret on "+
			"every node, including the leader %s, and restart the nodes", s.cfg.NodeID)
	}
	return nil
}

func (s *Server) listRegions(c *call) (any, error) {
	out := api.Regions{Regions: []api.Region{}, Source: c.source}
	if r := s.deps.Regions; r != nil {
		out.Regions = append([]api.Region{{Name: r.Self(), Summary: s.summarize(c)}}, r.Describe()...)
	}
	return out, nil
}

// Summarize returns the summary that the leader sends to the linked regions.
func (s *Server) Summarize() *api.RegionSummary {
	return s.summarize(&call{
		s:      s,
		view:   s.deps.Feed.View(),
		source: api.Source{Node: s.cfg.NodeID, Consistency: "leader"},
	})
}

func (s *Server) summarize(c *call) *api.RegionSummary {
	state, err := s.checkupState(c)
	if err != nil {
		return nil
	}
	found := state.Diagnose().Findings
	summary := &api.RegionSummary{
		Leader:      state.Cluster.Leader,
		Nodes:       len(state.Nodes.Nodes),
		ActiveNodes: state.Cluster.Nodes["active"],
		Problems:    len(found),
		Findings:    []api.Finding{},
	}
	for _, n := range state.Nodes.Nodes {
		if n.Status != nil && n.State != "down" && n.State != "left" {
			summary.Connections += uint64(n.Status.Connections)
		}
	}
	for _, f := range found[:min(len(found), maxSummaryFindings)] {
		f.What = strings.ToValidUTF8(f.What[:min(len(f.What), maxSummaryTextBytes)], "")
		f.Cause = nil // the summary has a size limit
		summary.Findings = append(summary.Findings, f)
	}
	return summary
}

func (s *Server) inviteRegion(c *call) (any, error) {
	var input api.InviteRegion
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	if input.TTLSeconds > maxInvitationSeconds {
		return nil, api.Errorf(api.ReasonInvalid, "the token's lifetime must be at most 7 days (%d seconds)",
			maxInvitationSeconds)
	}
	if err := s.requireRegions(); err != nil {
		return nil, err
	}
	return s.deps.Regions.Invite(c.r.Context(), time.Duration(input.TTLSeconds)*time.Second)
}

func (s *Server) linkRegion(c *call) (any, error) {
	var input api.LinkRegion
	err := c.decode(&input)
	c.detail = nil // the input contains a secret, possibly in the wrong field
	if err != nil {
		return nil, err
	}
	if err := s.requireRegions(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(c.r.Context(), linkTimeout)
	defer cancel()
	outcome, err := s.deps.Regions.Link(ctx, input.URL, input.Token)
	if err != nil {
		return nil, err
	}
	c.detail = map[string]string{"url": names.RedactURLs(input.URL), "region": outcome.Region}
	return outcome, nil
}

func (s *Server) unlinkRegion(c *call) (any, error) {
	if err := s.requireRegions(); err != nil {
		return nil, err
	}
	return s.deps.Regions.Unlink(c.r.Context(), c.r.PathValue("region"))
}
