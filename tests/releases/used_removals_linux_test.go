//go:build slow

package releases

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"hawser/sim/testbed/wsclient"
	"hawser/tests/harness"
	"hawser/tests/testkit"
)

// removal is an API call that takes a user's access to fire.secret away.
type removal struct {
	method, fields string
	want           string // matches the next message of the user's sessions
}

var (
	disconnect  = removal{"disconnect", ``, `{"disconnect":{"code":4410…`}
	block       = removal{"block", `,"for_ms":3600000`, `{"disconnect":{"code":4403…`}
	unsubscribe = removal{"unsubscribe", `,"channels":["fire.secret"]`, `{"unsubscribed":{"channel":"fire.secret"…`}
)

// TestAbsentNodeInMixedCluster removes users while their node is stalled and evicted, in a cluster of two versions.
func TestAbsentNodeInMixedCluster(t *testing.T) {
	t.Parallel()
	_, old := harness.Previous.Build(t)
	present := harness.HawserBinary(t)
	c := formCluster(t, old, 3)
	c.errors = append(c.errors, harness.EvictionErrors...)
	s := &shop{t: t, cluster: c, key: apiKey{key: c.secret("api.key")}, secret: c.secret("hmac.secret")}
	upgraded, other, previous := c.nodes[0], c.nodes[1], c.nodes[2]
	c.upgrade(present, upgraded, other)

	s.checkAbsent(other, upgraded, previous)
	s.checkAbsent(previous, upgraded)
}

// checkAbsent verifies that a node applies the removals that it has missed before it delivers a later publication.
func (s *shop) checkAbsent(absent *formedNode, callers ...*formedNode) {
	s.t.Helper()
	removals := []removal{disconnect, block, unsubscribe}
	awaitState := func(state string) {
		line := regexp.MustCompile(`(?m)^\W*` + absent.id + `\W+` + state)
		testkit.Within(s.t, harness.DrainTime, absent.id+" is "+state, func() bool {
			return line.MatchString(s.cluster.run("node", "ls"))
		})
	}
	subscribe := func(user string) (session subscribedSession) {
		token := s.token(s.secret, "demo", user)
		testkit.Eventually(s.t, absent.id+" has the session", func() bool {
			if session = s.subscribe(absent, token); session.home != absent.id {
				session.socket.Close()
			}
			return session.home == absent.id
		})
		return session
	}
	userOf := func(caller *formedNode, r removal) string { return r.method + "-" + caller.id + "-" + absent.id }
	spared, sessions := subscribe("spared"), map[string]subscribedSession{}
	for _, caller := range callers {
		for _, r := range removals {
			sessions[userOf(caller, r)] = subscribe(userOf(caller, r))
		}
	}

	must(s.t, absent.command.Process.Signal(syscall.SIGSTOP))
	awaitState("down")
	for _, caller := range callers {
		for _, r := range removals {
			s.remove(caller, r, userOf(caller, r))
		}
	}
	s.publishSecret(s.node(0))
	must(s.t, absent.command.Process.Signal(syscall.SIGCONT))

	for _, caller := range callers {
		for _, r := range removals {
			if _, err := sessions[userOf(caller, r)].socket.Expect(r.want, isNotice); err != nil {
				s.t.Errorf("%s: %v", userOf(caller, r), err)
			}
		}
	}
	if _, err := spared.socket.Expect(`{"publication":{"channel":"fire.secret"…`, isNotice); err != nil {
		s.t.Errorf("a user on %s who was not removed: %v", absent.id, err)
	}
	awaitState("active.* yes ") // and ready
}

// checkRemovals has each of the given nodes remove users that have sessions on all nodes. No session may
// receive a publication that follows the removal.
func (s *shop) checkRemovals(callers ...*formedNode) {
	s.t.Helper()
	for _, caller := range callers {
		for _, r := range []removal{disconnect, block, unsubscribe} {
			user := fmt.Sprintf("%s-by-%s-%d", r.method, caller.id, len(s.records))
			token := s.token(s.secret, "demo", user)
			sessions := s.subscribeEverywhere(token)
			s.remove(caller, r, user)
			s.publishSecret(caller)
			for _, session := range sessions {
				if _, err := session.socket.Expect(r.want, isNotice); err != nil {
					s.t.Errorf("%s, session on %s: %v", user, session.home, err)
				}
				session.socket.Close()
				if r == disconnect {
					s.checkNotResumed(caller, token, session)
				}
			}
			if r == block {
				s.refused = append(s.refused, refusal{user, "demo", token})
			}
		}
	}
}

func (s *shop) remove(caller *formedNode, r removal, user string) {
	s.t.Helper()
	s.call(caller, s.key.key, r.method, `{"tenant":"demo","user":%q%s}`, user, r.fields)
}

func (s *shop) publishSecret(n *formedNode) {
	s.t.Helper()
	s.call(n, s.key.key, "publish", `{"tenant":"demo","channel":"fire.secret","data":1}`)
}

func (s *shop) checkNotResumed(n *formedNode, token string, session subscribedSession) {
	s.t.Helper()
	socket, got := s.login(n, "demo", `"token":%q,"resume_token":%q`, token, session.resumeToken)
	socket.Close()
	isNew := strings.Contains(got, `"connected"`) && !strings.Contains(got, `"resumed":true`)
	if !isNew && !strings.Contains(got, "4410") {
		s.t.Errorf("resuming a disconnected session of %s on %s: got %s", session.home, n.id, got)
	}
}

// subscribedSession is a subscriber of fire.secret.
type subscribedSession struct {
	socket            *wsclient.Socket
	home, resumeToken string
}

func (s *shop) subscribe(entry *formedNode, token string) subscribedSession {
	s.t.Helper()
	socket, response := s.login(entry, "demo", `"token":%q`, token)
	var reply harness.Reply
	if json.Unmarshal([]byte(response), &reply) != nil || reply.Connected == nil {
		s.t.Fatalf("connect: got %s", response)
	}
	ask(s.t, socket, `{"id":2,"subscribed"…`, `{"id":2,"subscribe":{"channel":"fire.secret"}}`)
	return subscribedSession{socket, reply.Connected.Node, reply.Connected.ResumeToken}
}

// subscribeEverywhere returns one session for each node. A session may be relayed by another node.
func (s *shop) subscribeEverywhere(token string) map[string]subscribedSession {
	s.t.Helper()
	sessions, next := map[string]subscribedSession{}, 0
	testkit.Eventually(s.t, "each node has a session", func() bool {
		next++
		session := s.subscribe(s.node(next), token)
		if earlier, ok := sessions[session.home]; ok {
			earlier.socket.Close()
		}
		sessions[session.home] = session
		return len(sessions) == len(s.cluster.nodes)
	})
	return sessions
}
