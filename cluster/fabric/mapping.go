package fabric

import (
	"fmt"
	"slices"
	"strings"

	"hawser/cluster/fabric/history"
	"hawser/cluster/fabric/live"
	"hawser/proto/names"
)

// straySubjects returns the subjects that the forwarding node subscribes to. Where
// possible, they carry only publications that must be forwarded. If a pattern matches some
// channels with history and some without, a subscription to that pattern would receive
// regular traffic too. Strays for such patterns therefore arrive on a separate subject. See
// mapStrays.
func (f *Fabric) straySubjects() (subjects []string) {
	subjects = append(f.relaySubjects(), f.straySubjectsOf(f.classes())...)
	if f.changes.isRunning() { // another node may install its new mappings first
		subjects = append(subjects, f.straySubjectsOf(f.changes.target.Load().Classes)...)
	}
	mayLackMapping := f.history.HasTenants() || f.rulesDiffer() || f.held.tables.Load() != nil // on the server of any node
	for _, s := range f.history.All() {
		// A direct stream would store a forwarded publication a second time.
		if filter, _ := s.Class().SubjectFilter(); s.Class().IsHistory() && s.IsIndirect() && (mayLackMapping || s.StaysIndirect()) {
			subjects = append(subjects, f.subjects.Pub+"*."+filter)
		}
	}
	slices.Sort(subjects)
	return slices.Compact(subjects)
}

// straySubjectsOf returns the part of straySubjects that the classes determine.
func (f *Fabric) straySubjectsOf(classes history.Classes) (subjects []string) {
	embedded := f.cfg.URL == ""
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
		case mixed || embedded && shadowsHistory(classes, i):
			subjects = append(subjects, f.subjects.Stray+">")
		case class.IsHistory():
			subjects = append(subjects, fire)
		default:
			subjects = append(subjects, pub)
		}
		if s := f.streamOf(class); classes.IsIndirect(i) && !(exact && embedded) && (s == nil || s.IsIndirect() || !f.changes.isRunning()) {
			subjects = append(subjects, pub)
		}
	}
	return append(subjects, f.exportSubjects(classes)...)
}

// streamOf returns the shared stream of a class with history, or nil if this node has none.
func (f *Fabric) streamOf(class history.Class) *history.Stream {
	for _, s := range f.history.All() {
		if class.IsHistory() && s.Class().Pattern == class.Pattern && s.Name == class.StreamName(f.cfg.Prefix) {
			return s
		}
	}
	return nil
}

// isPlainCatchAll reports whether a class matches all channels and has no stream.
func isPlainCatchAll(c history.Class) bool { return c.Pattern == ">" && !c.HasStream() }

// shadowsHistory reports whether class i is a state class that overlaps a later class with
// history. Without a mapping, the stream of the later class would acknowledge publications on
// the state channels.
func shadowsHistory(classes history.Classes, i int) bool {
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
	classes := f.classes()
	for i, class := range classes {
		filter, exact := class.SubjectFilter()
		if class.IsState() && !exact || class.PubOnly {
			continue
		}
		if old := f.changes.mapped.Load(); !exact && !slices.ContainsFunc(old.Classes, func(c history.Class) bool { return c.Pattern == class.Pattern }) {
			continue // the forwarding node is not ready for the other channels that the filter matches
		}
		s := f.streamOf(class)
		for _, prefix := range []string{f.subjects.Pub, f.subjects.Fire} {
			to, wrong := prefix, class.IsHistory() != (prefix == f.subjects.Pub)
			switch {
			case !exact: // the filter matches other classes too, so the forwarding node must decide
			case class.IsDiverted():
			case wrong && (classes.Mixed(i) || shadowsHistory(classes, i)):
				to = f.subjects.Stray + strings.TrimPrefix(prefix, f.cfg.Prefix+".")
			case !wrong && (classes.IsIndirect(i) || s != nil && s.StaysIndirect()):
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
	f.strays.mapping.Lock()
	defer f.strays.mapping.Unlock()
	server := serverOf(f)
	if server == nil || server.IsHeld() { // mapStrays is called again when a server starts
		return nil
	}
	account, old, next := server.NATS().GlobalAccount(), f.strays.mappings, f.strayMappings()
	kept := 0
	for kept < min(len(old), len(next)) && old[kept].from == next[kept].from {
		kept++
	}
	for _, m := range slices.Backward(old[kept:]) { // NATS keeps the order only if the last mapping is removed
		account.RemoveMapping(m.from)
	}
	f.strays.mappings = next
	if f.usesEntry() {
		next = f.withEntry(next) // the additional mappings are never removed, and their position does not matter
	}
	for _, m := range f.withLiveEntry(next) {
		// With tenants, a node must choose the stream. The mapping is replaced, because
		// removing it would change the order of the others.
		if history.IsIndirectSubject(f.cfg.Prefix, m.to) && (f.mayHaveTenants() || f.history.IsDirectNow(m.to)) {
			m.to = mappingDestination(m.from)
		}
		if err := account.AddMapping(m.from, m.to); err != nil {
			return err
		}
	}
	return nil
}

// withLiveEntry adds the mappings of package live. As in withEntry, the mappings of the classes remain, and
// those for hw.fire also lead to the entry.
func (f *Fabric) withLiveEntry(classes []mapping) (all []mapping) {
	if f.live == nil {
		return classes
	}
	entry := f.live.openEntry()
	for _, m := range classes {
		if entry != nil && strings.HasPrefix(m.from, f.subjects.Fire) {
			m.to = mappingDestination(entry.Destination(m.from))
		}
		all = append(all, m)
	}
	added := []live.Mapping{f.stamps.BypassMapping()}
	if entry != nil {
		added = append(added, entry.Mappings()...)
	}
	for _, m := range added {
		all = append(all, mapping{m.From, m.To})
	}
	return all
}

// Forwards reports whether publications sent to the wrong subject for a channel still reach
// its subscribers.
func (f *Fabric) Forwards(channel string) bool {
	if f.classOf(channel).PubOnly {
		return false
	}
	return !f.isExternal() || f.classes().Forwards(channel)
}
