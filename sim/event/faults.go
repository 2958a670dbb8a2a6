package event

import (
	"slices"
	"strconv"
	"strings"
	"time"
)

// faultRetention is how long [Faults] remembers a fault that has ended. This period must be
// longer than the slowest possible reaction to a fault. With the maximum values of
// edge.ping_interval and edge.pong_timeout, a client takes 15 minutes to detect a dead
// network path.
const faultRetention = 16 * time.Minute

// Span records one fault and the period during which it was active.
type Span struct {
	ID    string // identifies this occurrence of the fault; "f3.1" is a part of the composite fault "f3"
	Code  string // type of fault, such as "F20"
	Text  string // the step as written in a scenario file, but with the actual targets filled in
	Began time.Duration
	Ended time.Duration // when the fault ended; valid only if the On field is false
	On    bool

	sides   [2][]string // for a cut, the words before and after the arrow
	nodes   []string    // targeted nodes, including those on the other side of a network fault
	clients [][2]int    // inclusive ranges of targeted client numbers
}

// everyone is the range that includes all clients.
var everyone = [2]int{0, 1 << 62}

// Affects reports whether the fault may affect the given node or client. A fault without
// targets affects every node and client. If both arguments are empty, Affects returns true.
func (s *Span) Affects(node, client string) bool {
	if len(s.nodes) == 0 && len(s.clients) == 0 || node == "" && client == "" {
		return true
	}
	if node != "" && slices.Contains(s.nodes, node) {
		return true
	}
	n, ok := parseNameNumber(client, 'c')
	return ok && slices.ContainsFunc(s.clients, func(r [2]int) bool { return r[0] <= n && n <= r[1] })
}

// Separates reports whether the fault cuts the network between two hosts in at least one
// direction. A host is a node or "nats".
func (s *Span) Separates(a, b string) bool {
	one, other := s.sides[0], s.sides[1]
	return slices.Contains(one, a) && slices.Contains(other, b) || slices.Contains(one, b) && slices.Contains(other, a)
}

// addTarget adds the nodes or clients specified by a word such as "n2", "c5", "c5-c9" or
// "clients". It ignores other words.
func (s *Span) addTarget(word string) {
	first, last, isRange := strings.Cut(word, "-")
	a, isClient := parseNameNumber(first, 'c')
	b, isLast := parseNameNumber(last, 'c')
	_, isNode := parseNameNumber(word, 'n')
	switch {
	case isNode:
		s.nodes = append(s.nodes, word)
	case word == "clients":
		s.clients = append(s.clients, everyone)
	case isClient && isRange && isLast:
		s.clients = append(s.clients, [2]int{a, b})
	case isClient && !isRange:
		s.clients = append(s.clients, [2]int{a, a})
	}
}

// parseNameNumber returns the numeric part of a name, such as 17 for "c17".
func parseNameNumber(name string, letter byte) (int, bool) {
	if name == "" || name[0] != letter {
		return 0, false
	}
	n, err := strconv.ParseUint(name[1:], 10, 31)
	return int(n), err == nil
}

// Faults tracks the active faults and the faults that ended in the last 16 minutes.
type Faults struct {
	now   time.Duration
	spans []*Span
}

// observe records the start or end of a fault. Other events only advance the clock.
func (f *Faults) observe(e *Event) {
	f.now = e.At
	switch e.Kind {
	case FaultBegan:
		f.begin(e)
	case FaultEnded:
		for _, s := range f.spans {
			if s.ID == e.ID {
				s.end(e.At)
			}
		}
	case HealedAll:
		for _, s := range f.spans {
			s.end(e.At)
		}
	}
}

func (f *Faults) begin(e *Event) {
	f.spans = slices.DeleteFunc(f.spans, func(s *Span) bool { return !s.On && f.now-s.Ended > faultRetention })
	s := &Span{ID: e.ID, Code: e.Fault, Text: e.Text, Began: e.At, On: true}
	words := strings.Fields(strings.ReplaceAll(e.Text, ",", " "))
	if arrow := slices.IndexFunc(words, func(w string) bool { return w == "<->" || w == "->" }); arrow > 0 && words[0] == "cut" {
		s.sides = [2][]string{words[1:arrow], words[arrow+1:]}
	}
	for _, word := range append(words, e.Node, e.Client) {
		s.addTarget(word)
	}
	f.spans = append(f.spans, s)
}

func (s *Span) end(at time.Duration) {
	if s.On {
		s.On, s.Ended = false, at
	}
}

// Affecting returns the classes of the faults that may affect the given node or client. It
// considers active faults and faults that ended no more than the given duration ago.
func (f *Faults) Affecting(node, client string, after time.Duration) (c Class) {
	for _, s := range f.spans {
		if (s.On || f.now-s.Ended <= after) && s.Affects(node, client) {
			c |= ClassOf(s.Code)
		}
	}
	return c
}

// targetsNode reports whether an active fault explicitly targets the node.
func (f *Faults) targetsNode(node string) bool {
	return slices.ContainsFunc(f.spans, func(s *Span) bool { return s.On && slices.Contains(s.nodes, node) })
}

// Spans returns the retained faults in order of their start times. The caller must not
// modify the result.
func (f *Faults) Spans() []*Span { return f.spans }
