package pairing

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"crypto/subtle"
	"encoding/hex"
	"errors"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/cluster/regions"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

const (
	// MaxLinks is the maximum number of links of one region.
	MaxLinks = 64
	// DefaultTTL is the default lifetime of an invitation.
	DefaultTTL = time.Hour

	// retryWindow is how long the region that used a token can repeat its request.
	retryWindow = 10 * time.Minute

	maxInvitations = 64
	maxAddresses   = 256
)

// Deps holds the dependencies of a Service. All fields are required.
type Deps struct {
	Region, Node string
	Secret       string // the same on all nodes of the region
	// State returns the newest cluster state that the node knows.
	State func() *clusterv1.State
	// Propose commits a command. It is called only on the leader.
	Propose func(ctx context.Context, c *clusterv1.Command) (*clusterv1.Result, error)
	// CallLeader passes a request to Service.Redeem on the leader.
	CallLeader func(ctx context.Context, request []byte) ([]byte, error)
	// Dial opens a connection to another region. If it is nil, a net.Dialer is used.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	Now  func() time.Time
}

// Service manages the links of one region. Invite, Link, Unlink, Redeem and SetAddresses work only
// on the leader. Errors for an operator are of type *api.Error.
type Service struct {
	deps     Deps
	updating sync.Mutex // serializes update
	rejected atomic.Uint64
}

// New returns a Service. It does no I/O.
func New(deps Deps) *Service { return &Service{deps: deps} }

// Rejected returns the number of connections to region.listen that failed to authenticate.
func (s *Service) Rejected() uint64 { return s.rejected.Load() }

// Links returns the region's links. The caller must not modify them.
func (s *Service) Links() []*clusterv1.RegionLink { return s.deps.State().GetRegions().GetLinks() }

// Check returns an error if this node's configuration does not let it use a link.
func (s *Service) Check(l *clusterv1.RegionLink) error {
	if name := s.deps.State().GetRegions().GetName(); name != s.deps.Region {
		return fmt.Errorf("region.name is %q on node %s, but the link was created for the name %q", s.deps.Region, s.deps.Node, name)
	}
	if !isKey(s.publicKey(l.GetId()), l.GetOwnKey()) {
		return fmt.Errorf("region.secret on node %s is not the secret that the link was created with", s.deps.Node)
	}
	return nil
}

// Addresses returns the sorted addresses at which this region's nodes accept links.
func (s *Service) Addresses() []string {
	var all []string
	for _, n := range s.deps.State().GetNodes() {
		all = append(all, n.GetRegionAddr())
	}
	return cleanAddresses(all)
}

func cleanAddresses(all []string) []string {
	all = slices.Compact(slices.Sorted(slices.Values(all)))
	all = slices.DeleteFunc(all, func(address string) bool { return !IsAddress(address) })
	return all[:min(len(all), maxAddresses)]
}

// Invite creates an invitation.
func (s *Service) Invite(ctx context.Context, ttl time.Duration) (*api.RegionInvitation, error) {
	nodes := s.deps.State().GetNodes()
	if len(nodes) == 0 {
		return nil, api.Errorf(api.ReasonUnavailable, "region %s is still starting; try again in a few seconds", s.deps.Region)
	}
	i := slices.IndexFunc(nodes, func(n *clusterv1.Node) bool { return n.GetRegionAddr() != "" && ring.IsUp(n) })
	if i < 0 {
		return nil, api.Errorf(api.ReasonRefused, "no running node of region %s accepts links; set region.listen on its nodes, or run hawser region invite in the other region", s.deps.Region)
	}
	random := make([]byte, idBytes+secretBytes)
	rand.Read(random) // crypto/rand.Read never fails
	t := token{id: hex.EncodeToString(random[:idBytes]), secret: random[idBytes:], expires: s.deps.Now().Add(cmp.Or(ttl, DefaultTTL))}
	t.key = s.publicKey(t.id)
	hash := sha256.Sum256(t.secret)
	err := s.update(ctx, func(r *clusterv1.Regions) error {
		r.Invitations = slices.DeleteFunc(r.Invitations, s.hasExpired)
		if len(r.Invitations) >= maxInvitations {
			return api.Errorf(api.ReasonRefused, "the region already has %d unused invitations; use one of them, or wait until they expire", maxInvitations)
		}
		r.Invitations = append(r.Invitations, &clusterv1.RegionInvitation{Id: t.id, Hash: hash[:], ExpiresMs: t.expires.UnixMilli()})
		return s.claimName(r)
	})
	if err != nil {
		return nil, err
	}
	return &api.RegionInvitation{Region: s.deps.Region, URL: urlPrefix + nodes[i].GetRegionAddr(), Token: t.encode(), Expires: t.expires.UTC().Truncate(time.Second)}, nil
}

func (s *Service) hasExpired(i *clusterv1.RegionInvitation) bool {
	return s.deps.Now().UnixMilli() >= i.GetExpiresMs()
}

// claimName records the region's name. The name can change only while there are no links.
func (s *Service) claimName(r *clusterv1.Regions) error {
	if len(r.GetLinks()) > 0 && r.GetName() != s.deps.Region {
		return api.Errorf(api.ReasonRefused, "region.name is %q on the leader %s, but the existing links were created for the name %q; correct the setting, or remove the links", s.deps.Region, s.deps.Node, r.GetName())
	}
	r.Name = s.deps.Region
	return nil
}

// Link redeems another region's invitation and stores the link. If it fails after the other region
// has stored its side, it can be repeated with the same token.
func (s *Service) Link(ctx context.Context, url, text string) (*api.RegionOutcome, error) {
	address, err := parseURL(url)
	if err != nil {
		return nil, err
	}
	t, err := parseToken(text)
	if err != nil {
		return nil, err
	}
	if isKey(s.publicKey(t.id), t.key) {
		return nil, api.Errorf(api.ReasonInvalid, "the token was created by this region (%s); run hawser region link in the other region", s.deps.Region)
	}
	if l := findID(s.Links(), t.id); l != nil {
		return &api.RegionOutcome{Outcome: "unchanged", Region: l.GetRegion()}, nil
	}
	l := &clusterv1.RegionLink{Id: t.id, OwnKey: s.publicKey(t.id), PeerKey: t.key, CreatedMs: s.deps.Now().UnixMilli(), Seed: address}
	if err := s.introduce(ctx, l, t); err != nil {
		return nil, err
	}
	if err := s.update(ctx, func(r *clusterv1.Regions) error { return s.addLink(r, l) }); err != nil {
		return nil, err
	}
	return &api.RegionOutcome{Outcome: "ok", Region: l.GetRegion(), Warnings: s.probeAll(ctx, l)}, nil
}

// introduce fills in the name and the addresses of the inviting region. It learns the name before
// it presents the secret, so that a name conflict on this side does not use up the token.
func (s *Service) introduce(ctx context.Context, l *clusterv1.RegionLink, t token) error {
	for _, secret := range [][]byte{nil, t.secret} {
		welcome, err := s.exchange(ctx, l, l.GetSeed(), secret)
		switch {
		case errors.Is(err, errWrongKey):
			return api.Errorf(api.ReasonRefused, "the server at %s did not create this token; check that the URL and the token are from the same hawser region invite command, and that all nodes there have the same region.secret", l.GetSeed())
		case err != nil:
			return api.Errorf(api.ReasonRefused, "%v", err)
		case secret != nil && welcome.GetRefusal() == refusalUnknownToken && s.deps.Now().After(t.expires):
			return api.Errorf(api.ReasonRefused, "%s", refusalExpired(t.expires))
		case secret != nil && welcome.GetRefusal() != "":
			return api.Errorf(api.ReasonRefused, "%s", welcome.GetRefusal())
		}
		l.Region, l.Addresses = welcome.GetRegion(), cleanAddresses(welcome.GetAddresses())
		if err := s.addLink(s.copyRecords(), l); err != nil {
			return err
		}
	}
	return nil
}

func (s *Service) addLink(r *clusterv1.Regions, l *clusterv1.RegionLink) error {
	if err := s.claimName(r); err != nil {
		return err
	}
	i, found := slices.BinarySearchFunc(r.Links, l.GetRegion(), func(l *clusterv1.RegionLink, name string) int { return cmp.Compare(l.GetRegion(), name) })
	switch err := regions.CheckName(l.GetRegion()); {
	case err != nil:
		return api.Errorf(api.ReasonInvalid, "%v", err)
	case l.GetRegion() == s.deps.Region:
		return api.Errorf(api.ReasonConflict, "both regions are named %s; give each region its own region.name", s.deps.Region)
	case found:
		return api.Errorf(api.ReasonConflict, "region %s is already linked to a region named %s; choose another region.name, or run hawser region unlink %[2]s in region %[1]s to replace that link", s.deps.Region, l.GetRegion())
	case len(r.Links) >= MaxLinks:
		return api.Errorf(api.ReasonRefused, "region %s already has the maximum of %d links", s.deps.Region, MaxLinks)
	}
	r.Links = slices.Insert(r.Links, i, l)
	return nil
}

const refusalUnknownToken = "the token is no longer valid, because it has expired or its link has been removed; run hawser region invite again"

func refusalExpired(at time.Time) string {
	return fmt.Sprintf("the token expired at %s; run hawser region invite again", at.UTC().Format(time.RFC3339))
}

// Redeem handles a LinkRedemption and returns a LinkWelcome.
func (s *Service) Redeem(ctx context.Context, request []byte) ([]byte, error) {
	asked := new(clusterv1.LinkRedemption)
	if err := proto.Unmarshal(request, asked); err != nil {
		return nil, err
	}
	welcome := s.welcome()
	if err := s.update(ctx, func(r *clusterv1.Regions) error { return s.redeem(r, asked) }); err != nil {
		welcome.Refusal, welcome.Addresses = err.Error(), nil
		if refusal := new(api.Error); errors.As(err, &refusal) {
			welcome.Refusal = refusal.Message
		}
	}
	return proto.Marshal(welcome)
}

func (s *Service) redeem(r *clusterv1.Regions, asked *clusterv1.LinkRedemption) error {
	if l := findID(r.GetLinks(), asked.GetId()); l != nil {
		isRecent := s.deps.Now().Sub(time.UnixMilli(l.GetCreatedMs())) < retryWindow
		if isRecent && bytes.Equal(l.GetPeerKey(), asked.GetPeerKey()) && l.GetRegion() == asked.GetHello().GetRegion() {
			return nil // the caller is repeating its request
		}
		return errors.New("the token has already been used, and each token works only once; run hawser region invite again")
	}
	hash := sha256.Sum256(asked.GetHello().GetSecret())
	i := slices.IndexFunc(r.GetInvitations(), func(i *clusterv1.RegionInvitation) bool {
		return i.GetId() == asked.GetId() && subtle.ConstantTimeCompare(i.GetHash(), hash[:]) == 1
	})
	switch {
	case i < 0:
		return errors.New(refusalUnknownToken)
	case s.hasExpired(r.Invitations[i]):
		return errors.New(refusalExpired(time.UnixMilli(r.Invitations[i].GetExpiresMs())))
	}
	r.Invitations = slices.Delete(r.Invitations, i, i+1)
	return s.addLink(r, &clusterv1.RegionLink{Region: asked.GetHello().GetRegion(), Id: asked.GetId(), OwnKey: s.publicKey(asked.GetId()),
		PeerKey: asked.GetPeerKey(), CreatedMs: s.deps.Now().UnixMilli()})
}

func (s *Service) welcome() *clusterv1.LinkWelcome {
	return &clusterv1.LinkWelcome{Region: s.deps.Region, Addresses: s.Addresses()}
}

// Unlink removes this side of a link.
func (s *Service) Unlink(ctx context.Context, region string) (*api.RegionOutcome, error) {
	err := s.update(ctx, func(r *clusterv1.Regions) error {
		i := slices.IndexFunc(r.GetLinks(), func(l *clusterv1.RegionLink) bool { return l.GetRegion() == region })
		if i < 0 {
			return api.Errorf(api.ReasonNotFound, "region %q is not linked; run hawser region ls to list the regions", names.Clip(region))
		}
		r.Links = slices.Delete(r.Links, i, i+1)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return &api.RegionOutcome{Outcome: "ok", Region: region}, nil
}

// SetAddresses stores the addresses of the other region's nodes for a link that this region dials.
func (s *Service) SetAddresses(ctx context.Context, id string, addresses []string) error {
	addresses = cleanAddresses(addresses)
	return s.update(ctx, func(r *clusterv1.Regions) error {
		if l := findID(r.GetLinks(), id); l.GetSeed() != "" && len(addresses) > 0 {
			l.Addresses = addresses
		}
		return nil
	})
}

func findID(links []*clusterv1.RegionLink, id string) *clusterv1.RegionLink {
	if i := slices.IndexFunc(links, func(l *clusterv1.RegionLink) bool { return l.GetId() == id }); i >= 0 {
		return links[i]
	}
	return nil
}

func (s *Service) copyRecords() *clusterv1.Regions {
	return proto.CloneOf(cmp.Or(s.deps.State().GetRegions(), new(clusterv1.Regions)))
}

// update applies change to a copy of the records, and commits the copy if it differs.
func (s *Service) update(ctx context.Context, change func(*clusterv1.Regions) error) error {
	s.updating.Lock()
	defer s.updating.Unlock()
	before := s.copyRecords()
	after := proto.CloneOf(before)
	if err := change(after); err != nil || proto.Equal(before, after) {
		return err
	}
	after.Generation++
	return s.commit(ctx, &clusterv1.Command{CommandSet: ring.RegionSet, Body: &clusterv1.Command_SetRegions{SetRegions: &clusterv1.SetRegions{Regions: after}}})
}

func (s *Service) commit(ctx context.Context, c *clusterv1.Command) error {
	c.Actor = s.deps.Node
	result, err := s.deps.Propose(ctx, c)
	switch code := result.GetCode(); {
	case err != nil:
		return api.Errorf(api.ReasonUnavailable, "region %s cannot store the change: %v", s.deps.Region, err)
	case code != clusterv1.Code_CODE_OK && code != clusterv1.Code_CODE_UNCHANGED:
		return api.Errorf(api.ReasonConflict, "region %s cannot store the change: %s", s.deps.Region, result.GetMessage())
	}
	return nil
}
