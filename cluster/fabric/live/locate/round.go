package locate

import (
	"slices"
	"strings"
	"time"
)

type message struct {
	data []byte
	done func(isDelivered bool, err error)

	// Guarded by Router.mu.
	cancel        func() // ends the wait for the first node
	isAnswered    bool   // by the first node
	isDelivered   bool   // by the first node
	isNowhereElse bool   // a search has not found the session
	isFinished    bool
}

// A round holds the messages to one session that are in flight. The package documentation has its rules.
type round struct {
	// Immutable once the first message is sent.
	router     *Router
	to         Session
	home, node string // node is tried first
	messages   []*message

	// Guarded by Router.mu.
	unanswered, open int
	isSearching      bool
	hasGivenUp       bool // the first node is absent, or has been silent for too long
	timer            *time.Timer
}

func (rd *round) sendToAll() {
	for _, m := range rd.messages {
		rd.router.cfg.Transport.SendToAll(rd.to, m.data, func(result Result) { rd.finish(m, result) })
	}
}

// sendToNode applies rule 1.
func (rd *round) sendToNode() {
	r := rd.router
	r.addressed.Add(uint64(len(rd.messages)))
	cancels := make([]func(), len(rd.messages))
	for i, m := range rd.messages {
		cancels[i] = r.cfg.Transport.SendTo(rd.node, rd.to, m.data, rd.giveUp, func(result Result) {
			rd.handleAnswer(m, result)
		})
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, m := range rd.messages {
		m.cancel = cancels[i]
	}
	if rd.unanswered > 0 {
		rd.timer = time.AfterFunc(r.cfg.Patience, rd.search)
	}
}

func (rd *round) handleAnswer(m *message, result Result) {
	rd.router.mu.Lock()
	m.isAnswered, m.isDelivered = true, result.IsDelivered
	rd.unanswered--
	isLast, isFinal := rd.unanswered == 0, result.IsDelivered || result.Err != nil || m.isNowhereElse
	rd.router.mu.Unlock()

	if isFinal {
		rd.finish(m, result)
	}
	if isLast {
		rd.search()
	}
}

// A lookup is a message that needs a search.
type lookup struct {
	*message
	except string
}

// search applies rules 2 to 4. Only its first call has an effect.
func (rd *round) search() {
	overtaken, lookups := rd.beginSearch()
	for _, m := range overtaken {
		rd.finish(m, Result{})
	}
	rd.router.searched.Add(uint64(len(lookups)))
	for _, l := range lookups {
		rd.router.cfg.Transport.Search(l.except, rd.to, l.data, func(result Result) {
			rd.handleSearch(l.message, result)
		})
	}
}

func (rd *round) handleSearch(m *message, result Result) {
	rd.remember(result.Node)
	rd.router.mu.Lock()
	m.isNowhereElse = !result.IsDelivered && result.Err == nil
	isAwaited := m.isDelivered || !(m.isAnswered || rd.hasGivenUp) // if delivered, handleAnswer is about to finish it
	isFinal := !m.isNowhereElse || !isAwaited
	rd.router.mu.Unlock()
	if isFinal {
		rd.finish(m, result)
	}
}

// giveUp ends the wait for the first node as soon as the search has ended.
func (rd *round) giveUp() {
	var searched []*message
	rd.router.mu.Lock()
	if !rd.hasGivenUp {
		searched = slices.DeleteFunc(slices.Clone(rd.messages), func(m *message) bool {
			return !m.isNowhereElse || m.isDelivered
		})
	}
	rd.hasGivenUp = true
	rd.router.mu.Unlock()
	for _, m := range searched {
		rd.finish(m, Result{})
	}
}

func (rd *round) beginSearch() (overtaken []*message, lookups []lookup) {
	rd.router.mu.Lock()
	defer rd.router.mu.Unlock()
	if rd.isSearching {
		return nil, nil
	}
	rd.isSearching = true
	if rd.timer != nil {
		rd.timer.Stop()
	}
	for _, m := range rd.messages {
		switch {
		case m.isDelivered:
			for _, earlier := range lookups {
				overtaken = append(overtaken, earlier.message)
			}
			lookups = nil
		case m.isFinished:
		case m.isAnswered:
			lookups = append(lookups, lookup{m, ""}) // the session may be moving to that node
		default:
			lookups = append(lookups, lookup{m, rd.node})
		}
	}
	if len(lookups) > 0 {
		rd.router.known.forget(rd.to)
		rd.timer = time.AfterFunc(rd.router.cfg.StallWait, rd.giveUp)
	}
	return overtaken, lookups
}

// remember records the node on which a search has found the session.
func (rd *round) remember(node string) {
	if node == "" || node == rd.home {
		return
	}
	rd.router.mu.Lock()
	defer rd.router.mu.Unlock()
	// The names may be parts of a large request.
	rd.router.known.set(Session{strings.Clone(rd.to.Tenant), strings.Clone(rd.to.ID)}, node)
}

// finish reports the first result of a message to its sender, and ends the round after the last message.
func (rd *round) finish(m *message, result Result) {
	rd.router.mu.Lock()
	if m.isFinished {
		rd.router.mu.Unlock()
		return
	}
	m.isFinished = true
	rd.open--
	isLast, cancel := rd.open == 0, m.cancel
	isAwaited := cancel != nil && !m.isAnswered
	if isLast && rd.timer != nil {
		rd.timer.Stop()
	}
	rd.router.mu.Unlock()

	if isAwaited {
		cancel()
	}
	if isLast {
		rd.router.endRound(rd.to) // first, so that the sender's next message need not wait
	}
	m.done(result.IsDelivered, result.Err)
}
