package entry

import (
	"slices"

	"hawser/cluster/fabric/history"
	"hawser/proto/names"
)

// straySubjects returns the subjects that the forwarding node subscribes to. Where
// possible, they carry only publications that must be forwarded. If a pattern matches some
// channels with history and some without, a subscription to that pattern would receive
// regular traffic too. Their strays therefore need the mappings of an embedded server.
func (r *Router) straySubjects() (subjects []string) {
	subjects = r.straySubjectsOf(r.cfg.Rules.Classes())
	if r.cfg.Live.HasRelay() {
		subjects = append(subjects, r.subjects.User+">", r.subjects.Session+">")
	}
	if r.cfg.Rules.IsChanging() { // another node may install its new mappings first
		subjects = append(subjects, r.straySubjectsOf(r.cfg.Rules.Target().Classes)...)
	}
	// The mapping may be missing on the server of any node.
	mayLackMapping := r.cfg.History.HasTenants() || r.cfg.Rules.Differ() || r.cfg.Rules.IsHolding()
	for _, s := range r.cfg.History.All() {
		// A direct stream would store a forwarded publication a second time.
		if !s.Class().IsHistory() || !s.IsIndirect() {
			continue
		}
		if mayLackMapping || s.StaysIndirect() {
			filter, _ := s.Class().SubjectFilter()
			subjects = append(subjects, r.subjects.Pub+"*."+filter)
		}
	}
	slices.Sort(subjects)
	return slices.Compact(subjects)
}

// straySubjectsOf returns the part of straySubjects that the classes determine.
func (r *Router) straySubjectsOf(classes history.Classes) (subjects []string) {
	embedded := r.cfg.Server != nil
	for i, class := range classes {
		filter, exact := class.SubjectFilter()
		if class.IsState() && !exact {
			continue // the filter would match other classes, and a state channel has no publications to forward
		}
		pub, fire := r.subjects.Pub+"*."+filter, r.subjects.Fire+"*."+filter
		if class.Broadcast {
			subjects = append(subjects, fire) // for live.Delivery.PassToRegions
		}
		if class.PubOnly {
			// On embedded servers, these publications arrive as the strays of a plain catch-all class, if any.
			if !embedded || !slices.ContainsFunc(classes, isPlainCatchAll) {
				subjects = append(subjects, pub)
			}
			continue
		}
		switch mixed := classes.Mixed(i); {
		case class.IsDiverted():
			subjects = append(subjects, pub, fire)
		case mixed && !exact && embedded: // no mapping can separate the strays from regular traffic
			subjects = append(subjects, pub, fire)
		case mixed, embedded && shadowsHistory(classes, i):
			// A subscription would also receive the regular traffic, so only the server's mappings forward these strays.
		case class.IsHistory():
			subjects = append(subjects, fire)
		default:
			subjects = append(subjects, pub)
		}
		isMapped := exact && embedded
		if !classes.IsIndirect(i) || isMapped {
			continue
		}
		s := r.streamOf(class)
		isStillDirect := s != nil && !s.IsIndirect() && r.cfg.Rules.IsChanging()
		if !isStillDirect {
			subjects = append(subjects, pub)
		}
	}
	return subjects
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
