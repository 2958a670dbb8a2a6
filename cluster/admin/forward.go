package admin

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"io"
	"net/http"
	"net/url"
	"strings"
	"sync"
	"time"

	"hawser/cluster/admin/access"
	"hawser/cluster/admin/api"
	"hawser/cluster/placement"
	"hawser/proto/support/ticks"
)

// Headers of a forwarded request.
const (
	headerForwarded = "Hawser-Forwarded" // see forwardedToLeader
	headerRequest   = "Hawser-Request-Id"
	headerVia       = "Hawser-Via"    // ID of the forwarding node, for the audit log
	headerClient    = "Hawser-Client" // address of the original caller, for the audit log
)

// The values of headerForwarded. An intermediary forwards the request once more, and any other node does not.
const forwardedToLeader, forwardedToIntermediary = "1", "2"

// forwardTimeoutDivisor sets the time limit for a forwarded request, which is
// Config.Timeout divided by this value. By default, the limit is 5s, which is long enough
// to detect a failed leader and elect a new one.
const forwardTimeoutDivisor = 3

var errForwardTimeout = errors.New("forwarded request timed out")

// onLeader serves the request if this node is the leader. Otherwise, it forwards the
// request.
func (c *call) onLeader() (any, error) {
	if v := c.s.voterIfLeader(); v != nil {
		view, _, err := v.Group.Read(c.r.Context(), placement.Leader)
		if err != nil {
			return nil, err
		}
		c.setView(view, placement.ReadInfo{}, placement.Leader)
		return c.op.serve(c.s, c)
	}
	return nil, c.forward()
}

// serveRead serves a read request at the requested consistency level.
func (c *call) serveRead() (any, error) {
	if c.waitParam() > 0 {
		return c.readHere()
	}
	switch c.param("consistency") {
	case "stale":
		return c.readHere()
	case "leader":
		return c.readLeader(placement.Leader)
	case "linearizable":
		return c.readLeader(placement.Linearizable)
	}
	value, err := c.readLeader(placement.Leader)
	if err != nil && !c.wrote && c.r.Context().Err() == nil && isNoLeaderError(c.errorOf(err)) {
		return c.readHere()
	}
	return value, err
}

// isNoLeaderError reports whether e indicates that no leader could be reached.
func isNoLeaderError(e *api.Error) bool {
	switch e.Reason {
	case api.ReasonNoLeader, api.ReasonLeaderChanged, api.ReasonForwardFailed, api.ReasonNotLeader:
		return true
	}
	return false
}

func (c *call) readLeader(consistency placement.Consistency) (any, error) {
	v := c.s.voterIfLeader()
	if v == nil {
		return nil, c.forward()
	}
	view, info, err := v.Group.Read(c.r.Context(), consistency)
	if err != nil {
		return nil, err
	}
	c.setView(view, info, consistency)
	return c.op.serve(c.s, c)
}

func (c *call) readHere() (any, error) {
	info := placement.ReadInfo{}
	if v := c.s.deps.Voter(); v != nil {
		if _, known, err := v.Group.Read(c.r.Context(), placement.Stale); err == nil {
			info = known
		}
	}
	c.setView(c.s.deps.Feed.View(), info, placement.Stale)
	return c.op.serve(c.s, c)
}

// forward sends the request to the leader, through a third node if the link is broken. The node that
// receives it as the leader does not forward it, because it could otherwise loop between two nodes
// that each consider the other to be the leader.
func (c *call) forward() error {
	hop := c.r.Header.Get(headerForwarded)
	if hop == "" {
		if leader, via := c.findDetour(); via != "" {
			c.sentTo, c.usesIntermediary = leader, true
			return c.relayToLeader(leader, via)
		}
	}
	leader := c.s.leaderID()
	target := c.s.deps.Feed.View().Node(leader).GetAdminUrl()
	if hop != "" && hop != forwardedToIntermediary {
		e := api.Errorf(api.ReasonNotLeader, "%s is no longer the leader; retry the request", c.s.cfg.NodeID)
		e.Leader, e.LeaderURL = leader, target
		return e
	}
	if leader == "" || leader == c.s.cfg.NodeID {
		return api.Errorf(api.ReasonNoLeader,
			"%s is not in contact with a leader; a majority of the voters must be running", c.s.cfg.NodeID)
	}
	if target == "" {
		return api.Errorf(api.ReasonForwardFailed, "the leader %s has no admin URL; "+
			"set cluster.admin_url on the leader, or send the request directly to the leader", leader)
	}
	c.sentTo = leader
	return c.relayToLeader(leader, target)
}

// findDetour returns the admin URL of a third node if the link to the leader is broken. Raft then knows of
// no leader on this node, but the leader still acknowledges the node's heartbeats through NATS.
func (c *call) findDetour() (leader, via string) {
	leader, isKnown := c.s.deps.Leader()
	if !isKnown || leader == c.s.cfg.NodeID || c.s.deps.Intermediary == nil {
		return "", ""
	}
	return leader, c.s.deps.Feed.View().Node(c.s.deps.Intermediary(c.r.Context(), leader)).GetAdminUrl()
}

func (c *call) relayToLeader(leader, target string) error {
	request, err := c.forwardRequest(target)
	if err != nil {
		return api.Errorf(api.ReasonForwardFailed, "invalid admin_url for %s: %v", leader, err)
	}
	ctx, cancel := context.WithCancelCause(request.Context())
	defer cancel(nil)
	silence := time.AfterFunc(c.s.cfg.Timeout/forwardTimeoutDivisor, func() {
		if !c.op.long {
			cancel(errForwardTimeout)
		}
	})
	stopWatching := c.watchLeader(ctx, leader, cancel)
	response, err := c.s.deps.Forward.RoundTrip(request.WithContext(ctx))
	silence.Stop()
	stopWatching()
	if errors.Is(context.Cause(ctx), errNotLeader) {
		if err == nil {
			_ = response.Body.Close() // the cancellation has already aborted the body
		}
		return errNotLeader
	}
	if err != nil && context.Cause(ctx) == errForwardTimeout {
		return api.Errorf(api.ReasonForwardFailed,
			"%s did not respond, so the request may or may not have been executed; retry in a few seconds", leader)
	}
	if err != nil {
		return c.forwardError(leader, err)
	}
	defer response.Body.Close()
	if c.op.place == reading && c.param("consistency") == "" && response.StatusCode == http.StatusMisdirectedRequest {
		return api.Errorf(api.ReasonNotLeader, "%s is no longer the leader", leader)
	}
	return c.copyResponse(response)
}

// leaderCheck is how often a forwarded read checks that its target is still the leader.
const leaderCheck = 100 * time.Millisecond

// watchLeader cancels a forwarded read as soon as the leader changes, because the old
// leader may be unresponsive. It does not cancel writes, because the write itself may be
// the reason for the leader change.
func (c *call) watchLeader(ctx context.Context, leader string, cancel context.CancelCauseFunc) (stop func()) {
	if c.op.place != reading {
		return func() {}
	}
	ctx, end := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ticks.Sleep(ctx, leaderCheck) {
			if now := c.s.leaderID(); now != leader && !(now == "" && c.usesIntermediary) {
				cancel(errNotLeader)
			}
		}
	})
	return func() {
		end()
		watching.Wait()
	}
}

// forwardError converts an error from RoundTrip to an API error.
func (c *call) forwardError(leader string, err error) error {
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return err
	}
	if c.op.place == here {
		return api.Errorf(api.ReasonForwardFailed, "cannot reach %s: %v", leader, err)
	}
	return api.Errorf(api.ReasonForwardFailed, "cannot reach the leader %s: %v", leader, err)
}

// forwardRequest builds a copy of the request for another node. The copy includes the
// caller's bearer token, which the target node verifies independently. A client certificate
// cannot be forwarded. If the caller used a certificate, this node reports the caller's
// identity in headers and authenticates with its own certificate.
func (c *call) forwardRequest(target string) (*http.Request, error) {
	u, err := url.Parse(target)
	if err != nil {
		return nil, err
	}
	u.RawPath = strings.TrimSuffix(u.EscapedPath(), "/") + c.r.URL.EscapedPath() // a channel name may contain a slash
	u.Path, u.RawQuery = strings.TrimSuffix(u.Path, "/")+c.r.URL.Path, c.r.URL.RawQuery
	request, err := http.NewRequestWithContext(c.r.Context(), c.r.Method, u.String(), c.r.Body)
	if err != nil {
		return nil, err
	}
	request.ContentLength = c.r.ContentLength
	if c.r.ContentLength == 0 {
		request.Body = http.NoBody
	}
	forwarded := []string{
		"Authorization", "Content-Type", "Accept", "If-Match", "Idempotency-Key", headerCluster, headerDeadline,
	}
	for _, name := range forwarded {
		if value := c.r.Header.Get(name); value != "" {
			request.Header.Set(name, value)
		}
	}
	c.signForward(request.Header)
	return request, nil
}

func (c *call) signForward(h http.Header) {
	h.Set(headerForwarded, forwardedToLeader)
	if c.usesIntermediary {
		h.Set(headerForwarded, forwardedToIntermediary)
	}
	h.Set(headerRequest, c.id)
	h.Set(headerVia, c.s.cfg.NodeID)
	h.Set(headerClient, c.r.RemoteAddr)
	if c.r.Header.Get(headerForwarded) == forwardedToIntermediary {
		h.Set(headerClient, c.r.Header.Get(headerClient))
	}
	if h.Get("Authorization") == "" && c.actor.Role > access.None {
		c.actor.SetForwardHeaders(h)
	}
}

// copiedHeaders lists the headers of the leader's response that are passed on to the
// caller.
var copiedHeaders = []string{
	"Content-Type", "Content-Disposition", "Retry-After", "ETag", "WWW-Authenticate", "Content-Length", headerWarning,
}

// copyResponse passes the leader's response on to the caller. If that response is an error,
// copyResponse also returns the error so that it can be recorded in the audit log.
func (c *call) copyResponse(response *http.Response) error {
	for _, name := range copiedHeaders {
		if values := response.Header.Values(name); len(values) > 0 {
			c.w.Header()[http.CanonicalHeaderKey(name)] = values
		}
	}
	c.wrote = true
	c.w.WriteHeader(response.StatusCode)
	refused := response.StatusCode >= http.StatusBadRequest
	body, said := io.Reader(response.Body), new(bytes.Buffer)
	if refused {
		body = io.TeeReader(body, said)
	}
	if _, err := io.Copy(c.w, body); err != nil {
		panic(http.ErrAbortHandler) // a truncated response must not look complete
	}
	if !refused {
		return nil
	}
	var f api.Failure
	if err := json.Unmarshal(said.Bytes(), &f); err != nil || f.Error.Reason == "" {
		return api.Errorf(api.ReasonForwardFailed,
			"response %s did not come from hawser; check for a proxy between this node and the leader", response.Status)
	}
	return &f.Error
}
