package identity

import (
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/regions"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/names"
)

// ownList is the encoding of one Set. It is immutable.
type ownList struct {
	set     *tenants.Set
	entries []*clusterv1.Registration
	digest  []byte
}

// encodeOwn returns the current list of this region.
func (s *Service) encodeOwn() *ownList {
	set := s.deps.Tenants.Current()
	if l := s.own.Load(); l != nil && l.set == set {
		return l
	}
	var all []string
	for t := range set.All() {
		all = append(all, t.Name)
	}
	for t := range set.Tombstones() {
		all = append(all, t.Name)
	}
	slices.Sort(all)
	l, hash := &ownList{set: set}, sha256.New()
	for _, name := range all {
		r := set.Registration(name)
		l.entries = append(l.entries, &clusterv1.Registration{Name: name, CreatedMs: r.Created, Removed: r.Removed, Identity: r.Identity})
		fmt.Fprintln(hash, name, r.Created, r.Removed, r.Identity)
	}
	l.digest = hash.Sum(nil)
	s.own.Store(l)
	return l
}

// handleList responds to a RegistrationsAsk. The response has no digest if the node does not know its
// region's tenants yet.
func (s *Service) handleList(m regions.Message) {
	ask, list := new(clusterv1.RegistrationsAsk), new(clusterv1.Registrations)
	if proto.Unmarshal(m.Data, ask) == nil && s.deps.Tenants.Current().Known() {
		at := s.deps.Position() // read first, so that the list is at least as new as its position
		own := s.encodeOwn()
		list = &clusterv1.Registrations{ClusterId: at.GetClusterId(), Term: at.GetTerm(), ModifyIndex: at.GetModifyIndex(), Digest: own.digest}
		if !bytes.Equal(own.digest, ask.GetKnown().GetDigest()) && !isOlder(list, ask.GetKnown()) {
			list.Entries = own.entries
		}
	}
	if data, err := proto.Marshal(list); err == nil && m.Reply != nil {
		m.Reply(data)
	}
}

// isOlder reports whether list a precedes list b in the same cluster.
func isOlder(a, b *clusterv1.Registrations) bool {
	return a.GetClusterId() == b.GetClusterId() && cmp.Or(cmp.Compare(a.GetTerm(), b.GetTerm()), cmp.Compare(a.GetModifyIndex(), b.GetModifyIndex())) < 0
}

// remoteList is a copy of another region's registrations. It is immutable.
type remoteList struct {
	knowledge tenants.Knowledge
	header    *clusterv1.Registrations // has no entries
	byName    map[string]tenants.Registration
	// isOutdated is true if no node of the region serves the list. Its tenants are then unheard, so the gate is closed.
	isOutdated bool
}

var errInvalidList = errors.New("identity: the response is not a valid list of tenants")

// next returns the copy that results from a response.
func (l *remoteList) next(response []byte) (*remoteList, error) {
	list := new(clusterv1.Registrations)
	if proto.Unmarshal(response, list) != nil || len(list.Digest) != sha256.Size || len(list.Entries) > ring.MaxTenants {
		return nil, errInvalidList
	}
	if l.header != nil && (isOlder(list, l.header) || proto.Equal(list, l.header)) {
		return l, nil
	}
	next := &remoteList{knowledge: tenants.Reported, header: list, byName: l.byName}
	if !bytes.Equal(list.Digest, l.header.GetDigest()) {
		next.byName = make(map[string]tenants.Registration, len(list.Entries))
		for _, e := range list.Entries {
			if names.CheckTenant(e.Name) != nil || e.CreatedMs <= 0 {
				return nil, errInvalidList
			}
			next.byName[e.Name] = tenants.Registration{Created: e.CreatedMs, Removed: e.Removed, Identity: e.Identity}
		}
	}
	list.Entries = nil
	return next, nil
}
