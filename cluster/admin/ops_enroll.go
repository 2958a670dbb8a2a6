package admin

import (
	"context"
	"crypto/sha256"
	"io"
	"net"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// Enrollment provides what "hawser cluster join" needs from a node.
type Enrollment interface {
	// Pin identifies the cluster's certificate authority.
	Pin() (authority.Pin, error)
	// Export returns the certificate authority, the configuration and its files.
	Export() (*api.Enrollment, error)
}

var enrollOperations = []operation{
	{id: "enroll", method: http.MethodPost, path: "/v1/enroll", role: access.None, place: onLeader, tag: "join",
		summary: "Get the certificate authority, the secrets and the configuration for a new node. Requires a join token, but does not count as a use of it. Only a cluster that was created with hawser cluster init supports this operation.",
		input:   api.Enroll{}, output: api.Enrollment{}, serve: (*Server).enroll},
	{id: "checkPorts", method: http.MethodPost, path: "/v1/enroll/ports", role: access.None, place: onLeader, tag: "join",
		summary: "Check that the leader can connect to a machine that is about to join. Requires a join token, but does not count as a use of it.",
		input:   api.CheckPorts{}, output: api.CheckedPorts{}, serve: (*Server).checkPorts},
	{id: "refundToken", method: http.MethodPost, path: "/v1/enroll/refund", role: access.Admin, place: onLeader, tag: "join",
		summary: "Give one use back to a join token, after a node that used it has failed to start and has been removed.",
		input:   api.RefundToken{}, output: api.Outcome{}, serve: (*Server).refundToken},
}

const (
	maxCheckedPorts = 3 // the admin port, the peer port and the port for NATS routes
	// portTimeout allows for a lost SYN, and is below the time limit of a forwarded request.
	portTimeout = 3 * time.Second
)

// admitEnrollment authorizes a request by its join token.
func (c *call) admitEnrollment(secret string) (*clusterv1.JoinToken, error) {
	token := c.joinToken(secret)
	if token.GetHash() == nil { // joinToken returns a token without a hash for a repeated request
		return nil, api.Errorf(api.ReasonUnauthorized, "invalid join token: the token has been used up, has expired or has been deleted; create a new token with hawser token join")
	}
	c.actor = access.Actor{Name: "join:" + token.GetId(), Role: access.None, Via: c.actor.Via}
	if err := c.beginJoin(); err != nil {
		return nil, err
	}
	if c.s.deps.Enrollment == nil {
		return nil, api.Errorf(api.ReasonRefused, "the leader %s has no certificate authority, because cluster.tls_dir is not set; add the node manually", c.s.cfg.NodeID)
	}
	return token, nil
}

func (s *Server) enroll(c *call) (any, error) {
	var input api.Enroll
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	token, err := c.admitEnrollment(input.Token)
	if err != nil {
		return nil, err
	}
	if err := s.checkNewcomer(c.view, input); err != nil {
		return nil, err
	}
	out, err := s.deps.Enrollment.Export()
	if err != nil {
		return nil, api.Errorf(api.ReasonRefused, "the leader %s cannot share its configuration: %v", s.cfg.NodeID, err)
	}
	out.Voter = token.GetVoter()
	for _, n := range c.view.State.GetNodes() {
		if ring.HasDeparted(n) { // the machine may have its address; see forgetPredecessors
			continue
		}
		out.Members = append(out.Members, api.EnrollmentMember{ID: n.GetId(), Up: ring.IsUp(n),
			AdminURL: n.GetAdminUrl(), PeerAddr: n.GetPeerAddr(), NATSRoute: openRouteOf(n)})
	}
	return out, nil
}

// checkNewcomer rejects a machine whose name is taken or whose version is new to the cluster.
func (s *Server) checkNewcomer(view *ring.View, input api.Enroll) error {
	var versions []string
	for _, n := range view.State.GetNodes() {
		if n.GetId() == input.Node && ring.HasDeparted(n) { // an autoscaling group reuses names
			continue
		}
		if strings.EqualFold(n.GetId(), input.Node) { // names that differ only in case are easily confused
			return api.Errorf(api.ReasonConflict, "the cluster already has a node named %s, at %s; choose another name in \"node\". If this machine replaces that node, first run hawser node remove %[1]s", n.GetId(), n.GetPeerAddr())
		}
		versions = append(versions, n.GetProgram())
	}
	if input.Program != "" && !slices.Contains(versions, input.Program) {
		slices.Sort(versions)
		return api.Errorf(api.ReasonConflict, "this machine has hawser version %s, but the cluster runs version %s; install the same version, or omit \"program\"",
			access.Clip(input.Program), strings.Join(slices.Compact(versions), " and "))
	}
	return nil
}

func (s *Server) checkPorts(c *call) (any, error) {
	var input api.CheckPorts
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	if _, err := c.admitEnrollment(input.Token); err != nil {
		return nil, err
	}
	if len(input.Addresses) > maxCheckedPorts || len(input.Greeting) < 16 || len(input.Greeting) > 64 {
		return nil, api.Errorf(api.ReasonInvalid, "the request must have at most %d addresses and a greeting of 16 to 64 bytes", maxCheckedPorts)
	}
	greeted := make([]bool, len(input.Addresses))
	var dials sync.WaitGroup
	for i, address := range input.Addresses {
		dials.Go(func() { greeted[i] = receivesGreeting(c.r.Context(), address, input.Greeting) })
	}
	dials.Wait()
	out := api.CheckedPorts{From: s.cfg.NodeID, Unreachable: []string{}}
	for i, address := range input.Addresses {
		if !greeted[i] {
			out.Unreachable = append(out.Unreachable, address)
		}
	}
	return out, nil
}

// receivesGreeting reports whether the server at address sends the given text. It writes nothing
// to the connection, and the result does not reveal whether some other server listens there.
func receivesGreeting(ctx context.Context, address, greeting string) bool {
	deadline := time.Now().Add(portTimeout)
	conn, err := (&net.Dialer{Deadline: deadline}).DialContext(ctx, "tcp", address)
	if err != nil {
		return false
	}
	defer conn.Close()
	_ = conn.SetReadDeadline(deadline) // if the connection is broken, the read fails too
	got := make([]byte, len(greeting))
	_, err = io.ReadFull(conn, got)
	return err == nil && string(got) == greeting
}

// refundToken stores a token again with one more use. The state machine cannot change a token, so
// a token that still exists is deleted first.
func (s *Server) refundToken(c *call) (any, error) {
	input := api.RefundToken{Voter: true}
	if err := c.decode(&input); err != nil {
		return nil, err
	}
	id, sum := tokenID(input.Token), sha256.Sum256([]byte(authority.SecretOf(input.Token)))
	if id == "" || input.Expires.Sub(s.deps.Now()) > maxTokenTTL {
		return nil, api.Errorf(api.ReasonInvalid, "the request must contain a join token that expires within 30 days")
	}
	token := &clusterv1.JoinToken{Id: id, Hash: sum[:], ExpiresMs: input.Expires.UnixMilli(), UsesLeft: 1, Voter: input.Voter}
	c.r.Header.Del("Idempotency-Key") // the two commands must not share a key
	if old := c.joinToken(input.Token); old != nil {
		token = proto.CloneOf(old)
		if old.GetUsesLeft() > 0 { // 0 means no limit
			token.UsesLeft++
			if _, err := c.submitCommand(&clusterv1.Command{Body: &clusterv1.Command_DeleteJoinToken{DeleteJoinToken: &clusterv1.DeleteJoinToken{Id: id}}}); err != nil {
				return nil, err
			}
		}
	}
	return c.submitCommand(&clusterv1.Command{Body: &clusterv1.Command_PutJoinToken{PutJoinToken: &clusterv1.PutJoinToken{Token: token}}})
}

// addJoinArguments adds the arguments of "hawser cluster join" to a new token, if this node has a
// certificate authority.
func (c *call) addJoinArguments(t *api.CreatedToken) error {
	if c.s.deps.Enrollment == nil {
		return nil
	}
	pin, err := c.s.deps.Enrollment.Pin()
	if err != nil {
		return api.Errorf(api.ReasonRefused, "the leader %s cannot read the certificate authority: %v", c.s.cfg.NodeID, err)
	}
	t.JoinURL = c.view.Node(c.s.cfg.NodeID).GetAdminUrl()
	t.JoinToken = authority.Token{Secret: t.Secret, Pin: pin, Expires: t.Token.Expires}.String()
	t.Secret = t.JoinToken // the operator sees one token, which works for both ways to join
	return nil
}

// redactEnrollment replaces the join token in the input of an enrollment operation with its ID.
func redactEnrollment(input any) any {
	switch in := input.(type) {
	case *api.Enroll:
		return api.Enroll{Token: tokenID(in.Token), Node: access.Clip(in.Node), Program: access.Clip(in.Program)}
	case *api.CheckPorts:
		return api.CheckPorts{Token: tokenID(in.Token), Addresses: in.Addresses}
	case *api.RefundToken:
		return api.RefundToken{Token: tokenID(in.Token), Expires: in.Expires, Voter: in.Voter}
	}
	return input
}
