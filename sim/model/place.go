package model

import (
	"errors"
	"strconv"
	"time"

	"hawser/actors/ports"
	"hawser/cluster/home"
	"hawser/cluster/ring"
)

// This file adapts resume tokens and session placement to the rules in cluster/home.

// token holds the data behind a session resume token. Instead of this data, clients receive
// only an index into a table of tokens.
type token struct {
	ports.ResumeState
	expires time.Duration
}

// resumer issues and verifies a node's resume tokens.
type resumer struct{ *member }

// Issue implements ports.Resumer.
func (r resumer) Issue(s ports.ResumeState) string {
	w := r.w
	if w.cfg.Auth.ResumeWindow == 0 {
		return ""
	}
	w.tokens = append(w.tokens, token{s, w.now + w.cfg.Auth.ResumeWindow})
	return strconv.Itoa(len(w.tokens))
}

var errForged = errors.New("forged")

// Open implements ports.Resumer.
func (r resumer) Open(text string) (ports.ResumeState, error) {
	n, err := strconv.Atoi(text)
	if err != nil || n < 1 || n > len(r.w.tokens) {
		return ports.ResumeState{}, errForged
	}
	t := r.w.tokens[n-1]
	if r.w.now > t.expires {
		word := home.ClassifyOldToken(r.view, t.Node, r.id, epoch.Add(r.began), r.w.time(), r.w.cfg.Auth.ResumeWindow)
		t.Stale, t.CheckIssuer = word != home.TokenValid, word == home.TokenAskIssuer
	}
	return t.ResumeState, nil
}

// homeNodeFor returns the home node for a new connection. The resume token is empty for a
// new session.
func (n *member) homeNodeFor(tenant, resumeToken string) *member {
	if nodes := n.view.Ring.Nodes(); n.w.cfg.Cluster.Placement == "accept" || len(nodes) == 0 || len(nodes) == 1 && nodes[0] == n.id {
		return n
	}
	s := home.Session{Tenant: tenant, ID: strconv.FormatUint(n.rng.Uint64(), 36)}
	if resumeToken != "" {
		if state, err := (resumer{n}).Open(resumeToken); err == nil && state.Tenant == tenant {
			s.ID, s.Node = state.Session, state.Node
		}
	}
	entry := home.Entry{Self: n.id, Own: n.system.Stats().Sessions, HasSession: s.Node == n.id && n.system.HasSession(s.Tenant, s.ID)}
	if n.w.cfg.Cluster.Placement != "redirect" {
		entry.Random = n.rng.Float64()
	}
	return n.peer(n.loads.Place(n.view, entry, s))
}

// peer returns the node with the given ID, or n itself if that node is not in the ring.
func (n *member) peer(id string) *member {
	if other := n.w.nodeByID(id); other != nil && n.view.Node(id) != nil {
		return other
	}
	return n
}

// ownsSession reports whether the ring assigns a newly generated session ID to this node.
func (n *member) ownsSession(tenant, session string) bool {
	r := n.view.Ring
	owner, ok := r.Owner(ring.Key(tenant, session))
	return !ok || owner == n.id || r.Points(n.id) == 0
}
