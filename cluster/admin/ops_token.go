package admin

import (
	"bytes"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/base64"
	"io"
	"net/http"
	"strings"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/cluster/placement"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// The default and maximum lifetimes of a join token.
const (
	defaultTokenTTL = time.Hour
	maxTokenTTL     = 30 * 24 * time.Hour
)

var tokenOperations = []operation{
	{
		id:     "join",
		method: http.MethodPost,
		path:   "/v1/raft/join",
		role:   access.None,
		place:  onLeader,
		tag:    "join",
		summary: "Add a node to the cluster. Requires a join token, the node's own certificate or the operator role. " +
			"It is safe to repeat the request with the same incarnation number, which identifies one run of the node.",
		input:   api.Join{},
		output:  api.Joined{},
		command: true,
		serve:   (*Server).join,
	},
	{
		id:      "listTokens",
		method:  http.MethodGet,
		path:    "/v1/tokens",
		role:    access.Admin,
		place:   onLeader,
		tag:     "join",
		summary: "List the join tokens. Secrets are not included.",
		output:  api.Tokens{},
		serve:   (*Server).listTokens,
	},
	{
		id:      "createToken",
		method:  http.MethodPost,
		path:    "/v1/tokens",
		role:    access.Admin,
		place:   onLeader,
		tag:     "join",
		summary: "Create a join token. The token's secret appears in this response and cannot be retrieved later.",
		input:   api.CreateToken{},
		output:  api.CreatedToken{},
		command: true,
		serve:   (*Server).createToken,
	},
	{
		id:      "deleteToken",
		method:  http.MethodDelete,
		path:    "/v1/tokens/{id}",
		role:    access.Admin,
		place:   onLeader,
		tag:     "join",
		summary: "Delete a join token.",
		output:  api.Outcome{},
		command: true,
		serve:   (*Server).deleteToken,
	},
}

// A join token has the form hwj_<id>_<secret>. The cluster stores only the ID and the
// SHA-256 hash of the whole token.
const joinPrefix = "hwj_"

// tokenID returns the ID part of a join token, or "" if the token is malformed.
func tokenID(token string) string {
	rest, ours := strings.CutPrefix(token, joinPrefix)
	id, secret, _ := strings.Cut(rest, "_")
	if !ours || secret == "" {
		return ""
	}
	return access.Clip(id)
}

func (s *Server) createToken(c *call) (any, error) {
	input := api.CreateToken{Voter: true}
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	input.NoVote = !input.Voter // for the audit log and the idempotency key
	ttl := time.Duration(input.TTLSeconds) * time.Second
	if ttl == 0 {
		ttl = defaultTokenTTL
	}
	if ttl > maxTokenTTL {
		return nil, api.Errorf(api.ReasonInvalid, "the \"ttl_seconds\" field is %d, but must be at most %d",
			input.TTLSeconds, int(maxTokenTTL/time.Second))
	}
	uses := uint32(1)
	if input.Uses != nil {
		uses = *input.Uses
	}
	secret, token := s.newJoinToken()
	token.ExpiresMs, token.UsesLeft, token.Voter = s.deps.Now().Add(ttl).UnixMilli(), uses, input.Voter
	created := api.CreatedToken{Token: tokenOf(token), Secret: secret}
	if err := c.addJoinArguments(&created); err != nil {
		return nil, err
	}
	outcome, err := c.submitCommand(&clusterv1.Command{
		Body: &clusterv1.Command_PutJoinToken{PutJoinToken: &clusterv1.PutJoinToken{Token: token}},
	})
	if err != nil {
		return nil, err
	}
	if err := c.checkCreated(token); err != nil {
		return nil, err
	}
	created.ModifyIndex, created.DryRun = outcome.ModifyIndex, outcome.DryRun
	return created, nil
}

// checkCreated verifies that the new join token was stored, so that an unusable secret is
// never returned. This matters when a request is retried: the Raft group reports success
// again, but it stores only the token from the first attempt.
func (c *call) checkCreated(token *clusterv1.JoinToken) error {
	if c.dryRun() {
		return nil
	}
	v := c.s.voterIfLeader()
	if v == nil {
		return errNotLeader
	}
	view, _, err := v.Group.Read(c.r.Context(), placement.Leader)
	if err != nil {
		return err
	}
	for _, t := range view.State.GetJoinTokens() {
		if t.GetId() == token.GetId() {
			return nil
		}
	}
	return api.Errorf(api.ReasonConflict,
		"an earlier attempt of this request already created a token, and its secret cannot be shown again; "+
			"delete that token and create a new one")
}

// newJoinToken generates a join token with a 256-bit secret.
func (s *Server) newJoinToken() (secret string, token *clusterv1.JoinToken) {
	var raw [32]byte
	if _, err := io.ReadFull(s.deps.Random, raw[:]); err != nil {
		panic("admin: cannot read random bytes: " + err.Error()) // crypto/rand never fails
	}
	id := "j" + s.randomID(4)
	secret = joinPrefix + id + "_" + base64.RawURLEncoding.EncodeToString(raw[:])
	sum := sha256.Sum256([]byte(secret))
	return secret, &clusterv1.JoinToken{Id: id, Hash: sum[:]}
}

func tokenOf(t *clusterv1.JoinToken) api.Token {
	return api.Token{
		ID:       t.GetId(),
		Expires:  timeFromMillis(t.GetExpiresMs()),
		UsesLeft: t.GetUsesLeft(),
		Voter:    t.GetVoter(),
	}
}

func (s *Server) listTokens(c *call) (any, error) {
	out := api.Tokens{Tokens: []api.Token{}, Source: c.source}
	now := s.deps.Now().UnixMilli()
	for _, t := range c.view.State.GetJoinTokens() {
		if t.GetExpiresMs() > now {
			out.Tokens = append(out.Tokens, tokenOf(t))
		}
	}
	return out, nil
}

func (s *Server) deleteToken(c *call) (any, error) {
	return c.submitCommand(&clusterv1.Command{
		Body: &clusterv1.Command_DeleteJoinToken{DeleteJoinToken: &clusterv1.DeleteJoinToken{Id: c.r.PathValue("id")}},
	})
}

// join registers a node with the cluster. If the node asks to be a voter, it is first added
// to the Raft group as a non-voter, and the autopilot promotes it once it has caught up.
// Both steps of the join are idempotent.
func (s *Server) join(c *call) (any, error) {
	var input api.Join
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	token, err := c.admitJoin(&input)
	if err != nil {
		return nil, err
	}
	register := &clusterv1.RegisterNode{Node: recordOf(input.Node, input.Voter), JoinToken: token.GetId()}
	if ring.IsOutdated(register.Node) {
		return nil, api.Errorf(api.ReasonUnsupported, "%v", ring.OutdatedError(access.Clip(input.Node.ID)))
	}
	register.Node.NatsClient = input.NATSRole == api.RoleClient
	cmd := &clusterv1.Command{CommandSet: 1, Body: &clusterv1.Command_RegisterNode{RegisterNode: register}}
	if err := c.enableCoreForJoin(&input, cmd); err != nil {
		return nil, err
	}
	if err := c.forgetPredecessors(input.Node); err != nil {
		return nil, err
	}
	outcome, err := c.submitCommand(cmd)
	if err != nil {
		return nil, err
	}
	v := s.voterIfLeader()
	if v == nil {
		return nil, errNotLeader
	}
	member, err := c.addMember(v, &input)
	if err != nil {
		return nil, err
	}
	members, _, err := v.Members.Servers()
	if err != nil {
		return nil, err
	}
	return api.Joined{
		ClusterID:   c.view.State.GetClusterId(),
		ModifyIndex: outcome.ModifyIndex,
		Version:     outcome.Version,
		Leader:      s.leaderID(),
		Member:      member,
		Voters:      c.voterAddresses(members),
		DryRun:      outcome.DryRun,
	}, nil
}

// forgetPredecessors removes the departed client nodes whose address a joining node now has, because an autoscaling
// group reuses addresses.
func (c *call) forgetPredecessors(joining api.JoinNode) error {
	for _, n := range c.view.State.GetNodes() {
		if !ring.HasDeparted(n) || n.GetPeerAddr() != joining.PeerAddr || n.GetId() == joining.ID {
			continue
		}
		remove := &clusterv1.Command_RemoveNode{RemoveNode: &clusterv1.RemoveNode{Id: n.GetId()}}
		if err := c.prepare(&clusterv1.Command{CommandSet: 1, IfModifyIndex: n.GetModifyIndex(), Body: remove}); err != nil {
			return err
		}
	}
	return nil
}

// admitJoin authorizes a join and returns the join token that was used. The token is nil
// for an operator and for a node that presents its own certificate. The Raft state machine
// checks the token's expiry and remaining uses again, because they can change before the
// command is applied.
func (c *call) admitJoin(input *api.Join) (*clusterv1.JoinToken, error) {
	if ours := c.s.cfg.PeerCluster; input.Cluster != "" && ours != "" && input.Cluster != ours {
		return nil, api.Errorf(api.ReasonRefused, "node %s is configured for cluster %q, but this is cluster %q; "+
			"correct cluster.name or cluster.join on the joining node",
			access.Clip(input.Node.ID), access.Clip(input.Cluster), ours)
	}
	if input.Token == "" {
		hasOwnCertificate := c.actor.Node != "" && c.actor.Node == input.Node.ID
		if c.actor.Role >= access.Operator || hasOwnCertificate {
			if err := c.beginJoin(); err != nil || c.actor.Via == "" || c.actor.Role >= access.Operator {
				return nil, err
			}
			// The request was forwarded by another node.
			return nil, checkTakeover(c.view.Node(input.Node.ID), input.Node)
		}
		return nil, api.Errorf(api.ReasonUnauthorized,
			"joining requires a join token, the node's own certificate or the operator role; "+
				"create a token with hawser token join, and set it in HAWSER_CLUSTER_JOIN_TOKEN on the joining node")
	}
	token := c.joinToken(input.Token)
	if token == nil {
		return nil, api.Errorf(api.ReasonUnauthorized,
			"invalid join token: the token has been used up, has expired or has been deleted; "+
				"create a new token with hawser token join")
	}
	c.actor = access.Actor{Name: "join:" + token.GetId(), Role: access.None, Via: c.actor.Via}
	if err := c.beginJoin(); err != nil {
		return nil, err
	}
	if input.Voter && !token.GetVoter() {
		return nil, api.Errorf(api.ReasonRefused,
			"join token %s does not allow voters; create a token that allows voting, or join as a non-voter",
			token.GetId())
	}
	return token, checkTakeover(c.view.Node(input.Node.ID), input.Node)
}

// beginJoin calls beginAudit and converts the result to the error type. It takes care not
// to turn a nil *api.Error into a non-nil interface value.
func (c *call) beginJoin() error {
	if err := c.beginAudit(); err != nil {
		return err
	}
	return nil
}

// checkTakeover rejects a join request that would change the addresses of a live member.
// The check applies if the request uses a join token or was forwarded by another node.
// Without the check, the caller could redirect the member's admin requests, including their
// bearer tokens, to a new address.
func checkTakeover(old *clusterv1.Node, asked api.JoinNode) error {
	switch old.GetState() {
	case clusterv1.NodeState_NODE_STATE_UNSPECIFIED, clusterv1.NodeState_NODE_STATE_DOWN,
		clusterv1.NodeState_NODE_STATE_LEFT:
		return nil
	}
	if old.GetPeerAddr() == asked.PeerAddr && old.GetAdminUrl() == asked.AdminURL {
		return nil
	}
	return api.Errorf(api.ReasonConflict, "node %s is already a member at %s; to change its address, "+
		"present the node's own certificate to the leader, join as an operator, or remove the node first",
		old.GetId(), old.GetPeerAddr())
}

// joinToken returns the unexpired join token with the given secret, or nil if there is
// none. Because the response to a join request can be lost, a retry is accepted even if the
// first attempt used up the token.
func (c *call) joinToken(secret string) *clusterv1.JoinToken {
	id, sum := tokenID(secret), sha256.Sum256([]byte(authority.SecretOf(secret)))
	now := c.s.deps.Now().UnixMilli()
	for _, t := range c.view.State.GetJoinTokens() {
		if t.GetId() == id && t.GetExpiresMs() > now && subtle.ConstantTimeCompare(t.GetHash(), sum[:]) == 1 {
			return t
		}
	}
	if id != "" && c.isRetry("join:"+id) {
		return &clusterv1.JoinToken{Id: id, Voter: true}
	}
	return nil
}

// isRetry reports whether an identical request has already been applied. The join token is
// one of the inputs to the idempotency key, so a match proves that the caller possesses the
// token.
func (c *call) isRetry(actor string) bool {
	key, err := c.idempotencyKey(actor)
	if err != nil || key == nil {
		return false
	}
	for _, a := range c.view.State.GetAnswered() {
		if bytes.Equal(a.GetKey(), key) {
			return true
		}
	}
	return false
}

// addMember adds the joining node to the Raft group if the node asks to be a voter. The
// node starts as a non-voter. addMember reports whether the node is now a member of the
// group.
func (c *call) addMember(v *Voter, input *api.Join) (bool, error) {
	members, index, err := v.Members.Servers()
	if err != nil {
		return false, err
	}
	for _, m := range members {
		if m.ID == input.Node.ID {
			return true, nil
		}
	}
	if !input.Voter || c.dryRun() {
		return false, nil
	}
	if err := v.Members.AddNonvoter(c.r.Context(), input.Node.ID, input.Node.PeerAddr, index); err != nil {
		return false, err
	}
	return true, nil
}
