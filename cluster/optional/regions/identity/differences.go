package identity

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"hawser/cluster/tenants"
)

// differences is the result of comparing all names with one region. It is immutable.
type differences struct {
	own   *tenants.Set
	list  *remoteList
	names []string // sorted
	err   error    // explains the first name; nil if there is none
}

// compare returns the current differences. It compares the names again only after a change.
func (p *peer) compare() *differences {
	s := p.service
	d := &differences{own: s.deps.Tenants.Current(), list: p.list.Load()}
	if last := p.differences.Load(); last.own == d.own && last.list == d.list {
		return last
	}
	remote := func(name string) tenants.Remote {
		return tenants.Remote{Region: p.region, Knowledge: d.list.knowledge, Registration: d.list.byName[name]}
	}
	for t := range d.own.All() {
		if remote(t.Name).Differs(t.Registration()) {
			d.names = append(d.names, t.Name)
		}
	}
	for name := range d.list.byName {
		if d.own.Known() && d.own.Get(name) == nil && remote(name).Differs(d.own.Registration(name)) {
			d.names = append(d.names, name)
		}
	}
	if slices.Sort(d.names); len(d.names) > 0 {
		first := d.names[0]
		d.err = errors.New(remote(first).Explain(s.deps.Links.Self(), first, d.own.Registration(first)))
	}
	p.differences.Store(d)
	return d
}

// Trouble describes the tenants that differ between the regions, or returns "". It explains the first
// tenant and names some of the others, because a heartbeat has little room. A refused region takes precedence.
func (s *Service) Trouble() (text string) {
	const maxListed = 5
	var others []string
	omitted := 0
	for _, p := range s.sortedPeers() {
		if err := p.checkRelease(); err != nil {
			return err.Error()
		}
		d := p.compare()
		names := d.names
		if text == "" && d.err != nil {
			text, names = d.err.Error(), names[1:]
		}
		if len(others) < maxListed && len(names) > 0 {
			listed := names[:min(len(names), 3)]
			others, names = append(others, strings.Join(listed, ", ")+" with region "+p.region), names[len(listed):]
		}
		omitted += len(names)
	}
	if omitted > 0 {
		others = append(others, fmt.Sprintf("%d more", omitted))
	}
	if len(others) > 0 {
		text += " (also not shared: " + strings.Join(others, "; ") + ")"
	}
	return text
}

// Stats holds the metrics of one link on this node.
type Stats struct {
	Region string `label:"region"`
	// Number of tenants that are not shared with a linked region because their registrations differ.
	Differing int `metric:"hawser_region_tenants_differing"`
	// Number of failed attempts to fetch the registered tenants of a reachable region.
	FetchErrors uint64 `metric:"hawser_region_tenants_fetch_errors_total"`
}

// Stats returns the metrics of each link, sorted by region.
func (s *Service) Stats() (all []Stats) {
	for _, p := range s.sortedPeers() {
		all = append(all, Stats{Region: p.region, Differing: len(p.compare().names), FetchErrors: p.fetchErrors.Load()})
	}
	return all
}

// Goroutines returns the number of goroutines that the service runs.
func (s *Service) Goroutines() int {
	const fixed = 3 // Run and two listeners
	return fixed + len(*s.peers.Load())
}
