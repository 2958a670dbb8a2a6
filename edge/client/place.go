package client

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"path"
	"strings"
	"time"

	"hawser/edge/client/machine"
)

const (
	// placeTimeout limits the lookup of the session's home node. It is better to connect
	// quickly through a relay than to wait for a direct connection.
	placeTimeout = 2 * time.Second
	// maxPlaceBytes limits the size of the lookup response.
	maxPlaceBytes = 4 << 10
)

// defaultTarget returns the configured URL that is currently preferred.
func (c *Client) defaultTarget() target {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.groups.route().order[0]
}

// planAttempt returns the list of URLs for a connection attempt. The list starts with the
// server's redirect URL, if the server sent one. Otherwise, if Config.AskPlace is set, it
// starts with the session's home node. The "placed" result reports whether the home node
// comes first.
func (c *Client) planAttempt(ctx context.Context, d machine.Dial) (r *round, placed bool) {
	c.mu.Lock()
	if ctx.Err() == nil && !c.groups.beginAttempt(time.Now(), c.rand) {
		d.URL = ""
	}
	c.mu.Unlock()
	named, placed := c.findNamed(ctx, d)
	c.mu.Lock()
	defer c.mu.Unlock()
	if ctx.Err() != nil { // a canceled attempt must leave no trace, because a stalled connection may be in use again
		return new(round), false
	}
	return c.groups.route().reconnectRound(named), placed
}

// findNamed returns the URL to try before the configured URLs, or nil if there is none.
func (c *Client) findNamed(ctx context.Context, d machine.Dial) (named *target, placed bool) {
	usual := c.defaultTarget()
	if d.URL != "" {
		if t, err := usual.withEndpoint(d.URL); err == nil {
			return &t, false
		}
	}
	c.mu.Lock()
	resume, ask := c.resumeToken, c.cfg.AskPlace && !c.placeFailed && c.groups.current == c.groups.active
	c.placeFailed = false // skip only one home node lookup, because a later lookup may return a different node
	c.mu.Unlock()
	if !ask || resume == "" {
		return nil, false
	}
	t, err := c.lookupHome(ctx, usual, resume)
	if err != nil {
		c.cfg.Logger.Info("client cannot look up the session's home node", "err", err)
		return nil, false
	}
	if t == usual {
		return nil, false
	}
	return &t, true
}

// lookupHome requests the address of the session's home node from the given endpoint.
func (c *Client) lookupHome(ctx context.Context, usual target, resume string) (target, error) {
	ctx, cancel := context.WithTimeout(ctx, placeTimeout)
	defer cancel()
	transport := &http.Transport{DialContext: c.cfg.Dial, TLSClientConfig: c.tlsConfig(), DisableKeepAlives: true}
	defer transport.CloseIdleConnections()
	request, err := c.placeRequest(ctx, usual.url, resume)
	if err != nil {
		return target{}, err
	}
	response, err := transport.RoundTrip(request)
	if err != nil {
		return target{}, fmt.Errorf("home node lookup: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return target{}, fmt.Errorf("home node lookup: server responded with %s", response.Status)
	}
	var answer struct {
		URL string `json:"url"`
	}
	if err := json.NewDecoder(io.LimitReader(response.Body, maxPlaceBytes)).Decode(&answer); err != nil {
		return target{}, fmt.Errorf("home node lookup: %w", err)
	}
	return usual.withEndpoint(answer.URL)
}

func (c *Client) placeRequest(ctx context.Context, u url.URL, resume string) (*http.Request, error) {
	prefix, tenant := splitTenantPath(u.Path)
	body, err := json.Marshal(map[string]string{"tenant": tenant, "resume_token": resume})
	if err != nil {
		return nil, fmt.Errorf("home node lookup: %w", err)
	}
	u.Scheme = map[string]string{"ws": "http", "wss": "https"}[u.Scheme]
	u.Path, u.RawPath, u.RawQuery = prefix+"/v1/place", "", ""
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, u.String(), bytes.NewReader(body))
	if err != nil {
		return nil, fmt.Errorf("home node lookup: %w", err)
	}
	request.Header = c.cfg.Header.Clone()
	if request.Header == nil {
		request.Header = make(http.Header)
	}
	request.Header.Set("Content-Type", "application/json")
	return request, nil
}

// splitTenantPath splits a path of the form PREFIX/ws/TENANT[/more], where PREFIX is a
// prefix that a proxy strips. For any other path, it returns the last element as the
// tenant.
func splitTenantPath(p string) (prefix, tenant string) {
	prefix, rest, found := strings.Cut(p, "/ws/")
	if !found {
		return "", path.Base(p)
	}
	tenant, _, _ = strings.Cut(rest, "/")
	return prefix, tenant
}

// recordSilence makes the next attempt prefer another node after the current socket has
// timed out. It does nothing if s is not the current socket. The next attempt skips the
// home node lookup, because the lookup could return the unresponsive node.
func (c *Client) recordSilence(s *socket, err *DisconnectError) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if s == c.socket && !s.isStalled && isTimeout(err.Err) {
		c.avoidNode(s)
	}
}

// avoidNode makes the next attempt avoid the node of s, the current socket. The caller must hold c.mu.
func (c *Client) avoidNode(s *socket) {
	c.groups.routes[c.groups.active].recordSilence(s.place, c.session.Node)
	c.placeFailed = true
}
