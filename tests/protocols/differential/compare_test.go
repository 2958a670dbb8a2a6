//go:build slow

package differential

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"hawser/tests/testkit"
)

// A client is a connection that exists on both sides.
type client struct {
	name     string
	slot     int // a connection inherits the positions of the previous one in its slot
	user     string
	channels map[string]bool // its subscriptions on Centrifugo
	byAPI    map[string]bool // the channels whose latest subscription was made by the API

	hasListedChannels bool            // its login has named a server-side subscription
	withdrawn         map[string]bool // the channels from which the API has unsubscribed it
}

// A step is a message with one or more commands, or a call to the API.
type step struct {
	client   *client // nil for the API
	method   string
	channel  string
	params   func(*side) []object
	response response
	closes   []*client // the connections that the step ends
	isRepeat bool      // the API subscribes a client that is subscribed already
}

func (s *step) kind() string {
	if s.client == nil {
		return "api." + s.method
	}
	return s.method
}

// A difference is one value that the two servers do not agree on. An absent value is "".
type difference struct {
	*comparison
	step         *step
	path         string            // such as "reply.0.subscribe.recovered" or "proxy.0.header.Cookie"
	want, got    string            // on Centrifugo and on hawser
	observations map[string]string // everything that Centrifugo has shown in this step
}

// A comparison runs the steps of one seed on both sides.
type comparison struct {
	t            *testing.T
	seed         int
	config       *config
	theirs, ours *side
	totals       *tally

	clients   []*client       // the open connections
	purged    map[string]bool // the channels whose history has been removed
	refreshed map[string]bool // the connections that have sent a new token
	log       []string

	hasJustPublished bool // in the previous step
}

// do performs a step and ends the test at a difference that the table does not accept. It returns
// Centrifugo's first reply.
func (c *comparison) do(s *step) (reply object) {
	c.log = append(c.log, fmt.Sprintf("%s %s %.400s, backend %s",
		c.nameOf(s.client), s.method, encode(s.params(c.theirs)), encode(s.response)))
	var unexplained []string
	attempt := func() bool {
		reply, unexplained = c.compareReplies(s)
		return len(unexplained) == 0
	}
	if strings.HasPrefix(s.method, "presence") || s.method == "channels" {
		// Both servers update these lists asynchronously.
		testkit.PollFor(testkit.Patience/6, attempt)
	} else {
		attempt()
	}
	c.require(s, unexplained)
	c.totals.add(fmt.Sprintf("step %s: %s", s.kind(), outcomeOf(reply)))
	if reply.at("subscribe").has("recovered") {
		c.totals.add("step subscribe: recovered")
	}
	c.require(s, c.comparePushes(s))
	c.forgetPositions(func(string) bool { return false })
	c.hasJustPublished = slices.Contains([]string{"publish", "broadcast", "batch"}, s.method)
	return reply
}

func (c *comparison) nameOf(cl *client) string {
	if cl == nil {
		return "API"
	}
	return fmt.Sprintf("%s (%q)", cl.name, cl.user)
}

func (c *comparison) require(s *step, unexplained []string) {
	if len(unexplained) > 0 {
		c.t.Fatalf("replay with -first %d -seeds 1\n%s\nnamespace: %s\n%s", c.seed, strings.Join(c.log, "\n"),
			encode(c.config.namespaceOf(s.channel)), strings.Join(unexplained[:min(len(unexplained), 8)], "\n"))
	}
}

func outcomeOf(reply object) string {
	for _, kind := range []string{"error", "close"} {
		if e := reply.at(kind); e != nil {
			return fmt.Sprint(kind, " ", e["code"])
		}
	}
	return "success"
}

func (c *comparison) compareReplies(s *step) (first object, unexplained []string) {
	c.theirs.backend.exchange(s.response)
	c.ours.backend.exchange(s.response)
	want, got := c.theirs.perform(s), c.ours.perform(s)
	first = want[0]
	if s.client != nil {
		s.client.record(s, first)
	}
	hasEnded := s.method == "connect" && first["connect"] == nil
	for i := range want {
		hasEnded = hasEnded || want[i]["close"] != nil || got[i]["close"] != nil
	}
	wantAll, gotAll := object{}, object{}
	for i := range want {
		key := fmt.Sprint("reply.", i)
		wantAll[key], gotAll[key] = want[i], got[i]
		if outcomeOf(want[i]) != outcomeOf(got[i]) {
			wantAll[key], gotAll[key] = object{"outcome": outcomeOf(want[i])}, object{"outcome": outcomeOf(got[i])}
		}
	}
	wantAll["proxy"], gotAll["proxy"] = c.takeRequests(c.theirs), c.takeRequests(c.ours)
	unexplained, hasDiverged := c.compare(s, wantAll, gotAll)
	if s.method == "subscribe" && got[0].at("subscribe").has("recovered") && hasDiverged {
		c.checkRecovery(s)
	}
	mustDrop := hasEnded || hasDiverged
	if s.client != nil && mustDrop {
		c.drop(s.client)
		c.forgetPositions(func(key string) bool {
			return hasDiverged && strings.HasPrefix(key, positionKey(s.client.slot, ""))
		})
	}
	return first, unexplained
}

// checkRecovery verifies a recovery that only hawser has reported. It must deliver every publication that
// hawser's API has confirmed after the client's position.
func (c *comparison) checkRecovery(s *step) {
	socket := c.ours.sockets[s.client.name]
	for _, offset := range c.ours.published[s.channel] {
		isDelivered := func() bool {
			return slices.ContainsFunc(socket.pushes, func(p object) bool {
				return p["channel"] == s.channel && p.at("pub")["offset"] == offset
			})
		}
		if offset <= socket.since || c.purged[s.channel] {
			continue
		}
		socket.await(isDelivered)
		if !isDelivered() {
			c.require(s, []string{
				fmt.Sprintf("hawser has reported a recovery without the publication at offset %v", offset),
			})
		}
		c.totals.add("publications that only hawser has recovered")
	}
}

// record notes the effect of a command on the client's subscriptions.
func (c *client) record(s *step, reply object) {
	for channel := range reply.at("connect", "subs") {
		c.channels[channel] = true
	}
	if reply["subscribe"] != nil {
		c.channels[s.channel], c.byAPI[s.channel] = true, false
	} else if s.method == "unsubscribe" {
		delete(c.channels, s.channel)
	}
}

func (c *comparison) takeRequests(s *side) []object {
	requests := s.backend.exchange(response{})
	for _, r := range requests {
		isForeign := strings.Contains(fmt.Sprint(r["line"]), otherHostPath)
		for _, name := range credentialHeaders {
			if s == c.ours && isForeign && r.at("header")[name] != nil {
				c.t.Errorf("hawser has sent the header %s to another host", name)
			}
		}
	}
	return requests
}

// drop closes a connection on both sides.
func (c *comparison) drop(cl *client) {
	c.clients = slices.DeleteFunc(c.clients, func(other *client) bool { return other == cl })
	c.theirs.sockets[cl.name].conn.Close()
	c.ours.sockets[cl.name].conn.Close()
}

// comparePushes waits until hawser has delivered as much as Centrifugo. A surplus appears in this step or the next.
func (c *comparison) comparePushes(s *step) (unexplained []string) {
	want, got := object{}, object{}
	for _, cl := range s.closes {
		for side, all := range map[*side]object{c.theirs: want, c.ours: got} {
			socket := side.sockets[cl.name]
			socket.await(func() bool { return false })
			all[cl.name] = object{"close": socket.closed}
		}
		c.drop(cl)
	}
	if slices.Contains(c.clients, s.client) { // Centrifugo announces a join after the reply
		c.theirs.sockets[s.client.name].flush()
	}
	for _, cl := range c.clients {
		theirs, ours := c.theirs.sockets[cl.name], c.ours.sockets[cl.name]
		theirs.flush()
		if s.isRepeat { // only Centrifugo announces the member again
			theirs.events = nil
		}
		ours.await(func() bool { return len(ours.pushes) >= cl.countChanges(theirs.pushes) && c.matchEvents(cl) })
		ours.flush()
		pushes := theirs.takePushes()
		want[cl.name] = object{"push": pushes, "close": theirs.closed, "event": theirs.events}
		got[cl.name] = object{"push": ours.takePushes(), "close": ours.closed}
	}
	unexplained, _ = c.compare(s, want, got)
	for _, cl := range c.clients {
		pushes, _ := want.at(cl.name)["push"].([]object)
		for _, push := range pushes {
			if channel := fmt.Sprint(push["channel"]); push["unsubscribe"] != nil {
				delete(cl.channels, channel)
			} else if push["subscribe"] != nil {
				cl.channels[channel], cl.byAPI[channel] = true, cl.byAPI[channel] || !cl.channels[channel]
			}
		}
	}
	return unexplained
}

// countChanges counts the pushes, except for those that repeat the state of a subscription.
func (c *client) countChanges(pushes []object) (n int) {
	for _, push := range pushes {
		isSubscribed := c.channels[fmt.Sprint(push["channel"])]
		repeatsSubscribe := push["subscribe"] != nil && isSubscribed
		repeatsUnsubscribe := push["unsubscribe"] != nil && !isSubscribed
		if !repeatsSubscribe && !repeatsUnsubscribe {
			n++
		}
	}
	return n
}

// matchEvents removes the joins and leaves that both sides have sent to a client, and reports whether
// hawser owes none. It does not owe the events that the table of differences excludes.
func (c *comparison) matchEvents(cl *client) bool {
	theirs, ours := c.theirs.sockets[cl.name], c.ours.sockets[cl.name]
	theirs.events = slices.DeleteFunc(theirs.events, func(e object) bool {
		text := c.describeEvent(c.theirs, e)
		i := slices.IndexFunc(ours.events, func(e object) bool { return c.describeEvent(c.ours, e) == text })
		if i >= 0 {
			ours.events = slices.Delete(ours.events, i, i+1)
			c.totals.add("joins and leaves")
			return true
		}
		isSubject := func(other *client) bool { return other != cl && strings.Contains(text, `"`+other.name+`"`) }
		channel := fmt.Sprint(e["channel"])
		n := c.config.namespaceOf(channel)
		hasEvents := n.has("presence") || n.has("force_push_join_leave")
		isOffered := !cl.byAPI[channel] && hasEvents
		return !isOffered || !slices.ContainsFunc(c.clients, isSubject)
	})
	return len(theirs.events) == 0
}

// describeEvent leaves out the info that a refresh has replaced.
func (c *comparison) describeEvent(s *side, event object) string {
	for _, info := range []object{event.at("join", "info"), event.at("leave", "info")} {
		if c.refreshed[s.names[fmt.Sprint(info["client"])]] {
			delete(info, "conn_info")
		}
	}
	return s.describe(event)
}

// forgetPositions keeps only the positions that mean the same on both sides.
func (c *comparison) forgetPositions(isUnequal func(key string) bool) {
	for key, p := range c.theirs.positions {
		if p["epoch"] == nil || isUnequal(key) {
			delete(c.theirs.positions, key)
			delete(c.ours.positions, key)
		}
	}
}

// finish judges the joins and leaves that only hawser has sent.
func (c *comparison) finish() {
	for _, cl := range c.clients {
		for _, e := range c.ours.sockets[cl.name].events {
			s := &step{client: cl, method: "event", channel: fmt.Sprint(e["channel"])}
			unexplained, _ := c.compare(s, object{}, object{"event": c.ours.describe(e)})
			c.require(s, unexplained)
		}
	}
}

// compare returns the differences that the table does not accept, and whether an accepted one has left
// the step's connection in different states.
func (c *comparison) compare(s *step, theirs, ours object) (unexplained []string, hasDiverged bool) {
	want, got := map[string]string{}, map[string]string{}
	flatten(want, "", decode(c.theirs.describe(theirs)))
	flatten(got, "", decode(c.ours.describe(ours)))
	paths := maps.Clone(want)
	maps.Copy(paths, got)
	for _, path := range slices.Sorted(maps.Keys(paths)) {
		if want[path] == got[path] {
			continue
		}
		a := findAccepted(difference{
			comparison:   c,
			step:         s,
			path:         path,
			want:         want[path],
			got:          got[path],
			observations: want,
		})
		if a == nil {
			unexplained = append(unexplained, fmt.Sprintf("difference in %s at %s: Centrifugo has %q, hawser has %q",
				s.kind(), path, want[path], got[path]))
			continue
		}
		c.totals.add(fmt.Sprintf("accepted: %.70s", a.behavior))
		hasDiverged = hasDiverged || a.diverges
	}
	return unexplained, hasDiverged
}

// flatten stores each leaf of a JSON value under its path. Payloads count as leaves. A zero value equals an
// absent one, as it does for the client libraries, except in the requests that a backend reads.
func flatten(into map[string]string, path string, value any) {
	if o, ok := value.(object); ok {
		value = map[string]any(o)
	}
	key := path[strings.LastIndexByte(path, '.')+1:]
	if slices.Contains([]string{"data", "meta", "conn_info", "chan_info"}, key) {
		into[path] = encode(value)
		return
	}
	switch v := value.(type) {
	case map[string]any:
		if strings.HasSuffix(strings.TrimSuffix(path, "."+key), ".subs") { // a subscription may have no other field
			into[path] = "subscribed"
		}
		for key, item := range v {
			flatten(into, strings.TrimPrefix(path+"."+key, "."), item)
		}
	case []any:
		for i, item := range v {
			flatten(into, fmt.Sprint(path, ".", i), item)
		}
	default:
		if strings.HasPrefix(path, "proxy.") {
			into[path] = encode(v)
		} else if v != nil && v != false && v != 0.0 {
			into[path] = fmt.Sprint(v)
		}
	}
}
