package fabric

import (
	"fmt"
	"slices"
	"strings"

	"hawser/cluster/fabric/history"
	"hawser/proto/names"
)

// straySubjects returns the subjects that the forwarding node subscribes to. Where
// possible, they carry only publications that must be forwarded. If a pattern matches some
// channels with history and some without, a subscription to that pattern would receive
// regular traffic too. Strays for such patterns therefore arrive on a separate subject. See
// mapStrays.
func (f *Fabric) straySubjects() (subjects []string) {
	subjects = f.relaySubjects()
	classes, embedded := f.cfg.Classes, f.cfg.URL == ""
	for i, class := range classes {
		filter, exact := class.SubjectFilter()
		if class.IsState() && !exact {
			continue // the filter would match other classes, and a state channel has no publications to forward
		}
		pub, fire := f.subjects.Pub+"*."+filter, f.subjects.Fire+"*."+filter
		if class.PubOnly {
			if !embedded || !slices.ContainsFunc(classes, isPlainCatchAll) { // otherwise, these publications arrive as that class's strays
				subjects = append(subjects, pub)
			}
			continue
		}
		switch mixed := classes.Mixed(i); {
		case class.IsDiverted():
			subjects = append(subjects, pub, fire)
		case mixed && !exact && embedded: // no mapping can separate the strays from regular traffic
			subjects = append(subjects, pub, fire)
		case mixed || embedded && f.shadowsHistory(i):
			subjects = append(subjects, f.subjects.Stray+">")
		case class.IsHistory():
			subjects = append(subjects, fire)
		default:
			subjects = append(subjects, pub)
		}
		if classes.IsIndirect(i) && !(exact && embedded) {
			subjects = append(subjects, pub)
		}
	}
	if f.history.HasTenants() || f.history != nil && f.rulesDiffer() { // the servers of nodes with other rules may lack a mapping
		for _, s := range f.history.All() {
			// A direct stream would store a forwarded publication a second time.
			if filter, _ := s.Class.SubjectFilter(); s.Class.IsHistory() && s.IsIndirect() {
				subjects = append(subjects, f.subjects.Pub+"*."+filter)
			}
		}
	}
	subjects = append(subjects, f.exportSubjects()...)
	slices.Sort(subjects)
	return slices.Compact(subjects)
}

// isPlainCatchAll reports whether a class matches all channels and has no stream.
func isPlainCatchAll(c history.Class) bool { return c.Pattern == ">" && !c.HasStream() }

// shadowsHistory reports whether class i is a state class that overlaps a later class with
// history. Without a mapping, the stream of the later class would acknowledge publications on
// the state channels.
func (f *Fabric) shadowsHistory(i int) bool {
	classes := f.cfg.Classes
	return classes[i].IsState() && slices.ContainsFunc(classes[i+1:], func(later history.Class) bool {
		return later.IsHistory() && names.Overlap(classes[i].Pattern, later.Pattern)
	})
}

// A mapping is a NATS subject mapping, which rewrites the subject of published messages.
type mapping struct{ from, to string }

// strayMappings returns the subject mappings for overlapping channel patterns. They
// separate misdirected publications from regular traffic, and they route publications to
// indirect streams. As with channel classes, the first match wins. Mappings add a small
// cost to every publication, so there are none unless patterns overlap.
func (f *Fabric) strayMappings() (needed []mapping) {
	all := f.classMappings()
	for i, m := range all {
		// A mapping that keeps the subject is needed only to override a later mapping.
		if slices.ContainsFunc(all[i:], func(later mapping) bool { return later.to != later.from && names.Overlap(m.from, later.from) }) {
			needed = append(needed, mapping{m.from, mappingDestination(m.to)})
		}
	}
	return needed
}

// classMappings returns the destination of each class's hw.pub and hw.fire subjects, in
// class order. The destinations contain wildcards instead of placeholders.
func (f *Fabric) classMappings() (all []mapping) {
	classes := f.cfg.Classes
	for i, class := range classes {
		filter, exact := class.SubjectFilter()
		if class.IsState() && !exact || class.PubOnly {
			continue
		}
		for _, prefix := range []string{f.subjects.Pub, f.subjects.Fire} {
			to, wrong := prefix, class.IsHistory() != (prefix == f.subjects.Pub)
			switch {
			case !exact: // the filter matches other classes too, so the forwarding node must decide
			case class.IsDiverted():
			case wrong && (classes.Mixed(i) || f.shadowsHistory(i)):
				to = f.subjects.Stray + strings.TrimPrefix(prefix, f.cfg.Prefix+".")
			case !wrong && classes.IsIndirect(i):
				to = class.IndirectPrefix(f.cfg.Prefix)
			}
			// NATS would replace an earlier mapping that has the same source.
			if from := prefix + "*." + filter; !slices.ContainsFunc(all, func(m mapping) bool { return m.from == from }) {
				all = append(all, mapping{from, to + "*." + filter})
			}
		}
	}
	return all
}

// mappingDestination converts the * wildcards in subject to the placeholders that a
// mapping's destination requires.
func mappingDestination(subject string) string {
	tokens := strings.Split(subject, ".")
	wildcards := 0
	for i, token := range tokens {
		if token == "*" {
			wildcards++
			tokens[i] = fmt.Sprintf("{{wildcard(%d)}}", wildcards)
		}
	}
	return strings.Join(tokens, ".")
}

// mapStrays installs the subject mappings in the embedded server. hawser does not configure
// an external NATS cluster. With external NATS, a misdirected publication is therefore not
// delivered if its channel matches overlapping classes. A publisher that expects a response
// receives a "no responders" error or times out.
func (f *Fabric) mapStrays() error {
	if f.server == nil || f.Held() { // Admit calls mapStrays again
		return nil
	}
	f.strays.mapping.Lock()
	defer f.strays.mapping.Unlock()
	for _, m := range f.strayMappings() {
		// With tenants, the forwarding node must choose the stream. The mapping is replaced, because
		// removing it would change the order of the others.
		if history.IsIndirectSubject(f.cfg.Prefix, m.to) && (f.mayHaveTenants() || f.history.IsDirectNow(m.to)) {
			m.to = mappingDestination(m.from)
		}
		if err := f.server.NATS().GlobalAccount().AddMapping(m.from, m.to); err != nil {
			return err
		}
	}
	return nil
}

// Forwards reports whether publications sent to the wrong subject for a channel still reach
// its subscribers.
func (f *Fabric) Forwards(channel string) bool {
	if i := f.cfg.Classes.Index(channel); i >= 0 && f.cfg.Classes[i].PubOnly {
		return false
	}
	return f.server != nil || f.cfg.Classes.Forwards(channel)
}
