package client

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	clientv1 "hawser/proto/client/v1"
)

// lease tracks the renewal of a subscription token on the socket that has accepted it. It is guarded by
// Client.mu. It has no timer: the session goroutine wakes up for the earliest lease of its socket.
type lease struct {
	socket  *socket
	expires time.Time
	due     time.Time // when the next step is due; zero during a step and after the last one
	fetched bool      // the next step presents the permit's token instead of fetching one
}

// acceptToken records that the server has accepted the subscription's token on s, and schedules its
// renewal. The caller must hold c.mu.
func (c *Client) acceptToken(s *socket, sub *Subscription, expiresMs uint64) {
	p := &sub.permit
	p.accepted, p.rejections, p.expires, p.lease = true, 0, time.Time{}, nil
	if expiresMs == 0 || p.fetch == nil {
		return
	}
	now, life := time.Now(), durationFromMillis(expiresMs)
	p.expires = now.Add(life)
	p.lease = &lease{socket: s, expires: p.expires, due: now.Add(c.refreshAfter(p.token, life))}
}

// renewalTime returns when the next step of the subscription's renewal is due on s, or the zero time.
// The caller must hold Client.mu.
func (s *socket) renewalTime(sub *Subscription) time.Time {
	if l := sub.permit.lease; l != nil && l.socket == s && s.phases[sub] == live {
		return l.due
	}
	return time.Time{}
}

// needsRenewal reports whether a step of the renewal is due. The caller must hold Client.mu.
func (s *socket) needsRenewal(sub *Subscription, now time.Time) bool {
	due := s.renewalTime(sub)
	return !due.IsZero() && !due.After(now)
}

// untilNextRenewal returns the delay until the first future renewal on s, or 0 if there is none. The
// caller must hold c.mu.
func (c *Client) untilNextRenewal(s *socket, now time.Time) (wait time.Duration) {
	for _, sub := range c.subs {
		due := s.renewalTime(sub)
		if !due.After(now) {
			continue
		}
		if d := due.Sub(now); wait == 0 || d < wait {
			wait = d
		}
	}
	return wait
}

// requestRenewal returns the next step of a renewal, which either fetches a token or presents it. The
// caller must hold c.mu.
func (c *Client) requestRenewal(on *socket, sub *Subscription) request {
	p, l := &sub.permit, sub.permit.lease
	l.due = time.Time{}
	if !l.fetched {
		return c.trackTokenWork(on, sub, func(ctx context.Context) {
			token, err := p.fetch(ctx, sub.channel)
			c.advanceLease(sub, l, err, func() {
				p.setToken(strings.TrimSpace(token)) // the next connection needs it, even if the response is lost
				l.fetched, l.due = true, time.Now()
			})
		})
	}
	refresh := &clientv1.Refresh{Token: p.token, Channel: sub.channel}
	m := &clientv1.ClientMessage{Body: &clientv1.ClientMessage_Refresh{Refresh: refresh}}
	return c.trackRequest(on, ownChannel, m, func(m *clientv1.ServerMessage, err error) {
		c.advanceLease(sub, l, err, func() { c.acceptToken(on, sub, m.GetRefreshed().GetExpiresMs()) })
	})
}

// advanceLease handles the result of a step of a renewal, unless the lease has ended meanwhile. After a
// success, it calls succeed with c.mu held.
func (c *Client) advanceLease(sub *Subscription, l *lease, err error, succeed func()) {
	c.mu.Lock()
	isCurrent := sub.permit.lease == l && l.socket.phases[sub] == live
	switch {
	case !isCurrent:
	case err == nil:
		succeed()
	default:
		refused, _ := errors.AsType[*Error](err)
		if refused != nil && (refused.Code == http.StatusUnauthorized || refused.Code == http.StatusForbidden) {
			sub.permit.dropToken()
		}
		if wait := retryRefreshAfter(err, l.expires); wait > 0 {
			l.fetched, l.due = false, time.Now().Add(wait)
		}
	}
	c.mu.Unlock()
	if isCurrent && err != nil {
		c.cfg.Logger.Info("client could not renew a subscription token", "channel", sub.channel, "err", err)
	}
}
