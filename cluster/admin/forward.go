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
	headerForwarded = "Hawser-Forwarded" // 1: this is the second hop, and the last
	headerRequest   = "Hawser-Request-Id"
	headerVia       = "Hawser-Via"    // node that forwarded, for the audit log
	headerClient    = "Hawser-Client" // address of its caller, for the audit log
)

// forwardPart is the part of Config.Timeout that another node has for an answer. By
// then, 5s, it is known of one that vanished, and another leads.
const forwardPart = 3

var errSilent = errors.New("no answer in time")

// onLeader serves the call if this node leads, else has the leader do it.
func (c *call) onLeader() (any, error) {
	if v := c.s.leading(); v != nil {
		view, _, err := v.Group.Read(c.r.Context(), placement.Leader)
		if err != nil {
			return nil, err
		}
		c.see(view, placement.ReadInfo{}, placement.Leader)
		return c.op.serve(c.s, c)
	}
	return nil, c.forward()
}

// read serves the call from a state that is as fresh as asked for.
func (c *call) read() (any, error) {
	if c.wait() > 0 {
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
	if err != nil && !c.wrote && c.r.Context().Err() == nil && leaderless(c.errorOf(err)) {
		return c.readHere()
	}
	return value, err
}

// leaderless reports whether e means that no leader could be asked.
func leaderless(e *api.Error) bool {
	switch e.Reason {
	case api.ReasonNoLeader, api.ReasonLeaderChanged, api.ReasonForwardFailed, api.ReasonNotLeader:
		return true
	}
	return false
}

func (c *call) readLeader(consistency placement.Consistency) (any, error) {
	v := c.s.leading()
	if v == nil {
		return nil, c.forward()
	}
	view, info, err := v.Group.Read(c.r.Context(), consistency)
	if err != nil {
		return nil, err
	}
	c.see(view, info, consistency)
	return c.op.serve(c.s, c)
}

func (c *call) readHere() (any, error) {
	info := placement.ReadInfo{}
	if v := c.s.deps.Voter(); v != nil {
		if _, known, err := v.Group.Read(c.r.Context(), placement.Stale); err == nil {
			info = known
		}
	}
	c.see(c.s.deps.Feed.View(), info, placement.Stale)
	return c.op.serve(c.s, c)
}

// forward has the leader answer: one hop, as two nodes that each think the
// other leads would else send a request round for ever.
func (c *call) forward() error {
	leader := c.s.leader()
	target := c.s.deps.Feed.View().Node(leader).GetAdminUrl()
	if c.r.Header.Get(headerForwarded) != "" {
		e := api.Errorf(api.ReasonNotLeader, "%s does not lead any more: ask again", c.s.cfg.NodeID)
		e.Leader, e.LeaderURL = leader, target
		return e
	}
	if leader == "" || leader == c.s.cfg.NodeID {
		return api.Errorf(api.ReasonNoLeader, "%s knows no leader: more than half of the voters must be up", c.s.cfg.NodeID)
	}
	if target == "" {
		return api.Errorf(api.ReasonForwardFailed, "the record of the leader %s has no admin_url: configure it there, or ask that node itself", leader)
	}
	c.sentTo = leader
	return c.relay(leader, target)
}

func (c *call) relay(leader, target string) error {
	request, err := c.forwardRequest(target)
	if err != nil {
		return api.Errorf(api.ReasonForwardFailed, "admin_url of %s: %v", leader, err)
	}
	ctx, cancel := context.WithCancelCause(request.Context())
	defer cancel(nil)
	silence := time.AfterFunc(c.s.cfg.Timeout/forwardPart, func() {
		if !c.op.long {
			cancel(errSilent)
		}
	})
	stopWatching := c.watchLeader(ctx, leader, cancel)
	answer, err := c.s.deps.Forward.RoundTrip(request.WithContext(ctx))
	silence.Stop()
	stopWatching()
	if errors.Is(context.Cause(ctx), errNotLeader) {
		if err == nil {
			_ = answer.Body.Close() // the cancellation has cut it
		}
		return errNotLeader
	}
	if err != nil && context.Cause(ctx) == errSilent {
		return api.Errorf(api.ReasonForwardFailed, "%s does not answer, and may have done it or not: ask again in some seconds", leader)
	}
	if err != nil {
		return c.forwardError(leader, err)
	}
	defer answer.Body.Close()
	if c.op.place == reading && c.param("consistency") == "" && answer.StatusCode == http.StatusMisdirectedRequest {
		return api.Errorf(api.ReasonNotLeader, "%s does not lead any more", leader)
	}
	return c.copy(answer)
}

// leaderCheck is how often a forwarded read checks whether its target still leads.
const leaderCheck = 100 * time.Millisecond

// watchLeader cancels a forwarded read as soon as this node no longer follows the leader, which
// may hang. Changes are not cancelled, because some of them move the leadership themselves.
func (c *call) watchLeader(ctx context.Context, leader string, cancel context.CancelCauseFunc) (stop func()) {
	if c.op.place != reading {
		return func() {}
	}
	ctx, end := context.WithCancel(ctx)
	var watching sync.WaitGroup
	watching.Go(func() {
		for ticks.Sleep(ctx, leaderCheck) {
			if c.s.leader() != leader {
				cancel(errNotLeader)
			}
		}
	})
	return func() {
		end()
		watching.Wait()
	}
}

// forwardError returns the API's error for one of RoundTrip.
func (c *call) forwardError(leader string, err error) error {
	var tooLarge *http.MaxBytesError
	if errors.As(err, &tooLarge) || errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled) {
		return err
	}
	if c.op.place == here {
		return api.Errorf(api.ReasonForwardFailed, "%s cannot be reached: %v", leader, err)
	}
	return api.Errorf(api.ReasonForwardFailed, "the leader %s cannot be reached: %v", leader, err)
}

// forwardRequest is the same request again. The caller's own bearer token
// goes along, so that the leader checks it itself; only for client certificates,
// which cannot be shown twice, the node vouches with its own.
func (c *call) forwardRequest(target string) (*http.Request, error) {
	u, err := url.Parse(target)
	if err != nil {
		return nil, err
	}
	u.Path, u.RawQuery = strings.TrimSuffix(u.Path, "/")+c.r.URL.Path, c.r.URL.RawQuery
	request, err := http.NewRequestWithContext(c.r.Context(), c.r.Method, u.String(), c.r.Body)
	if err != nil {
		return nil, err
	}
	request.ContentLength = c.r.ContentLength
	if c.r.ContentLength == 0 {
		request.Body = http.NoBody
	}
	for _, name := range []string{"Authorization", "Content-Type", "Accept", "If-Match", "Idempotency-Key", headerCluster} {
		if value := c.r.Header.Get(name); value != "" {
			request.Header.Set(name, value)
		}
	}
	c.signForward(request.Header)
	return request, nil
}

func (c *call) signForward(h http.Header) {
	h.Set(headerForwarded, "1")
	h.Set(headerRequest, c.id)
	h.Set(headerVia, c.s.cfg.NodeID)
	h.Set(headerClient, c.r.RemoteAddr)
	if h.Get("Authorization") == "" && c.actor.Role > access.None {
		c.actor.Vouch(h)
	}
}

// copied are the headers of the leader's answer that the caller gets.
var copied = []string{"Content-Type", "Content-Disposition", "Retry-After", "ETag", "WWW-Authenticate", "Content-Length"}

// copy hands the leader's answer on. Its error is what the leader refused, for
// the audit log: the caller has it by then.
func (c *call) copy(answer *http.Response) error {
	for _, name := range copied {
		if value := answer.Header.Get(name); value != "" {
			c.w.Header().Set(name, value)
		}
	}
	c.wrote = true
	c.w.WriteHeader(answer.StatusCode)
	refused := answer.StatusCode >= http.StatusBadRequest
	body, said := io.Reader(answer.Body), new(bytes.Buffer)
	if refused {
		body = io.TeeReader(body, said)
	}
	if _, err := io.Copy(c.w, body); err != nil {
		panic(http.ErrAbortHandler) // half an answer must not look whole
	}
	if !refused {
		return nil
	}
	var f api.Failure
	if err := json.Unmarshal(said.Bytes(), &f); err != nil || f.Error.Reason == "" {
		return api.Errorf(api.ReasonForwardFailed, "%s is no answer of hawser: see what is between this node and the leader", answer.Status)
	}
	return &f.Error
}
