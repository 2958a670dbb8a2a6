package node

import (
	"context"
	"slices"
	"strings"

	"hawser/actors/ports"
	"hawser/cluster/admin/api"
	"hawser/cluster/fabric"
	"hawser/cluster/regions"
	"hawser/cluster/regions/users"
	"hawser/edge/auth"
	appapi "hawser/edge/backend/api"
	"hawser/edge/node/config"
	"hawser/edge/sessions/place"
	"hawser/proto/cause"
	clusterv1 "hawser/proto/cluster/v1"
)

// openUsers creates the service that reaches users in other regions, if the node is in a named
// region. The access lists must exist, but must not have been loaded.
func (n *Node) openUsers(cfg config.Config) {
	if n.regions == nil {
		return
	}
	// The application API can use half of nats.max_requests. Direct messages from other regions get a
	// quarter, which leaves the last quarter for clients.
	n.users = users.New(users.Deps{Links: n.identities.Links(), CheckTenant: n.identities.Check, Region: ownRegion{n}, Blocks: n.access, MaxDirects: max(cfg.NATS.MaxRequests/4, 1)})
	n.fabric.RelayDirects(n.users)
}

// wrapForUsers makes the application API's direct messages reach the linked regions.
func (n *Node) wrapForUsers() {
	if n.regions != nil {
		n.broker = directBroker{n.broker, n}
	}
}

// regionsAreSettled returns a function that reports whether all linked regions have had time to
// fetch the blocked users. It returns nil outside a named region.
func (n *Node) regionsAreSettled() func() bool {
	if n.regions == nil {
		return nil
	}
	return func() bool { return n.users.IsSettled() }
}

// sessionFence returns the fence for the actor system.
func (n *Node) sessionFence() ports.Fence {
	if n.regions == nil {
		return n.fence
	}
	return regionFence{n.fence, n}
}

// regionFence extends the cluster's fence to other regions. When a client fails over to this
// region, it closes the client's old connection in the previous region.
type regionFence struct {
	*place.Fence
	node *Node
}

var _ ports.TokenFence = regionFence{}

// Supersede implements ports.TokenFence.
func (f regionFence) Supersede(tenant, user, token string) {
	if region, node := auth.PeekResumeIssuer(token); region != "" && region != f.node.regions.Self() {
		f.node.users.Supersede(regions.Address{Region: region, Node: node}, &clusterv1.RegionSuperseded_Token{Token: strings.Clone(token), Tenant: tenant, User: user})
	}
}

// ownRegion applies the requests of other regions to this region.
type ownRegion struct{ node *Node }

// AdmitsTenant implements users.Region.
func (r ownRegion) AdmitsTenant(tenant string) (bool, error) {
	refusal := r.node.credentials.Refusal(tenant)
	if refusal == cause.Overload { // the node has not received the tenants yet
		return false, r.node.credentials.CheckTenant(tenant)
	}
	return refusal == 0, nil
}

// SendInRegion implements users.Region.
func (r ownRegion) SendInRegion(d fabric.Direct, done func(int, error)) {
	r.node.fabric.SendInRegion(d, done)
}

// Execute implements users.Region.
func (r ownRegion) Execute(ctx context.Context, call *clusterv1.RegionCall) *clusterv1.RegionCallResult {
	n, tenant, user, session := r.node, call.GetTenant(), call.GetUser(), call.GetSession()
	switch op := call.GetOperation().(type) {
	case *clusterv1.RegionCall_Disconnect:
		sessions, err := appapi.EndSessions(ctx, apiCluster{n}, tenant, user, session)
		return &clusterv1.RegionCallResult{Sessions: uint32(sessions), Incomplete: err != nil}
	case *clusterv1.RegionCall_Block:
		sessions, unanswered := n.registry.SendBlock(ctx, op.Block)
		return &clusterv1.RegionCallResult{Sessions: uint32(sessions), Incomplete: len(unanswered) > 0}
	case *clusterv1.RegionCall_Change:
		change := op.Change
		change.Tenant, change.User, change.Session = tenant, user, session
		if !slices.Equal(n.sharedChannels(change.GetSubscribe()), change.GetSubscribe()) {
			return &clusterv1.RegionCallResult{Incomplete: true} // the regions have different rules
		}
		answer, unanswered := n.registry.Change(ctx, change)
		return &clusterv1.RegionCallResult{Sessions: answer.GetSessions(), Refusals: answer.GetRefusals(), Incomplete: len(unanswered) > 0}
	}
	return r.listSessions(ctx, call)
}

func (r ownRegion) listSessions(ctx context.Context, call *clusterv1.RegionCall) *clusterv1.RegionCallResult {
	result := new(clusterv1.RegionCallResult)
	if call.GetSession() != "" {
		user, connected, err := apiCluster(r).UserOf(ctx, call.GetTenant(), call.GetSession())
		if result.Incomplete = err != nil; connected {
			result.Listed = append(result.Listed, &clusterv1.RegionCallResult_Session{Session: call.GetSession(), User: user})
		}
		return result
	}
	query := api.SessionQuery{Tenant: call.GetTenant(), User: call.GetUser(), Limit: maxListed}
	if after := call.GetListAfter(); after != "" {
		query.After = call.GetTenant() + "/" + after
	}
	page, err := r.node.registry.List(ctx, query)
	if err != nil {
		return &clusterv1.RegionCallResult{Incomplete: true}
	}
	result.More, result.Incomplete = page.Next != "", len(page.Unanswered) > 0
	for _, s := range page.Sessions {
		result.Listed = append(result.Listed, &clusterv1.RegionCallResult_Session{Session: s.Session, User: s.User, Node: s.Node, OpenedMs: s.Opened.UnixMilli()})
	}
	return result
}

// CloseSuperseded implements users.Region. As when a session is resumed, the client must have
// connected as the token's user. A token that was issued before a login has no user, so it matches
// any user.
func (r ownRegion) CloseSuperseded(tokens []*clusterv1.RegionSuperseded_Token) (closed int, ok bool) {
	n := r.node
	ok = n.access.Gate.Run(func() {
		for _, t := range tokens {
			s, err := n.placer.Open(t.GetToken())
			if err == nil && s.Node == n.member.Self && s.Tenant == t.GetTenant() && (s.User == "" || s.User == t.GetUser()) && n.system.CloseSuperseded(s) {
				closed++
			}
		}
	})
	return closed, ok
}

// sharedChannels returns the channels whose rule is shared between regions.
func (n *Node) sharedChannels(channels []string) []string {
	return slices.DeleteFunc(slices.Clone(channels), func(channel string) bool { return !n.sharing.IsShared(channel) })
}
