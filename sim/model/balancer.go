package model

import (
	"math/rand/v2"
	"strconv"
	"strings"
	"time"
)

// balancer models the load balancer. It routes clients to the nodes that were ready at the
// last health check. It detects a change in a node's readiness within one second.
type balancer struct {
	w            *world
	rng          *rand.Rand
	ready        []*member
	checkPending bool
}

// scheduleCheck schedules a health check. It is called when a node's readiness changes.
func (f *balancer) scheduleCheck() {
	const every = time.Second
	if f.checkPending {
		return
	}
	f.checkPending = true
	f.w.scheduleAfter(f.w.upTo(f.rng, every), nil, func() {
		f.checkPending = false
		f.ready = f.ready[:0]
		for _, n := range f.w.nodes {
			if n.up && n.status.ready {
				f.ready = append(f.ready, n)
			}
		}
	})
}

// choose returns the nodes to dial, in order. If url identifies a node, choose returns only
// that node. Otherwise, it returns all ready nodes in random order.
func (f *balancer) choose(url string) []*member {
	if id, named := strings.CutPrefix(url, "ws://"); named {
		return []*member{f.w.nodeByID(id)}
	}
	choice := append([]*member(nil), f.ready...)
	f.rng.Shuffle(len(choice), func(i, j int) { choice[i], choice[j] = choice[j], choice[i] })
	return choice
}

// tokenOf returns the contents of a resume token, or nil if the token is invalid.
func (w *world) tokenOf(text string) *token {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > len(w.tokens) {
		return nil
	}
	return &w.tokens[n-1]
}
