package client

import (
	"sync/atomic"
	"time"
)

// This file limits the callbacks that wait in the queue. The caller of every function must hold Client.mu.

const (
	// A burst may exceed Config.QueueLen for burstTime, because the reader can run ahead of a fast handler
	// that has merely not been scheduled. The excess of all bursts together is limited to burstBytes.
	burstTime  = time.Second
	burstBytes = 32 << 20
	// callbackBytes estimates the memory of a queued message apart from its data.
	callbackBytes = 400

	// maxNotices is the number of notices of one kind that are queued individually. Merging can hide the
	// close code of a connection, so it is reserved for a handler that has been blocked for a long time.
	maxNotices = 256
)

// An allowance counts the waiting callbacks of one source of messages, such as a subscription.
type allowance struct {
	waiting   atomic.Int64
	fullSince time.Time // zero while fewer than Config.QueueLen callbacks are waiting
}

// isFull reports whether the source of a must not queue another callback.
func (c *Client) isFull(a *allowance) bool {
	if a.waiting.Load() < int64(c.cfg.QueueLen) {
		a.fullSince = time.Time{}
		return false
	}
	if a.fullSince.IsZero() {
		a.fullSince = time.Now()
	}
	return time.Since(a.fullSince) >= burstTime || c.excessBytes.Load() >= burstBytes
}

// charge returns a callback that counts against a until it starts. The size is that of its data, in bytes.
func (c *Client) charge(a *allowance, size int, run func()) func() {
	a.waiting.Add(1)
	if a.fullSince.IsZero() {
		return func() { a.waiting.Add(-1); run() }
	}
	excess := int64(size + callbackBytes)
	c.excessBytes.Add(excess)
	return func() { a.waiting.Add(-1); c.excessBytes.Add(-excess); run() }
}

// notices counts the waiting callbacks of a kind in which the newest describes the present, such as state
// changes.
type notices struct {
	waiting int
	newest  *func()
}

// addNotice returns the callback to queue for run. If too many notices are waiting, run replaces the
// newest of them, and the result is nil.
func (c *Client) addNotice(n *notices, run func()) func() {
	if n.waiting == maxNotices {
		*n.newest = run
		return nil
	}
	n.waiting++
	n.newest = &run
	return func() {
		c.mu.Lock()
		n.waiting--
		latest := run
		c.mu.Unlock()
		latest()
	}
}

// losses counts the messages of a kind that cannot be fetched again.
type losses struct {
	allowance
	unreported int
}

// dropMessage records the loss of a message. It returns a callback that logs the losses, or nil if such
// a callback is already waiting.
func (c *Client) dropMessage(l *losses, warning string) func() {
	c.stats.Dropped++
	if l.unreported++; l.unreported > 1 {
		return nil
	}
	c.stats.Stalls++
	return func() {
		c.mu.Lock()
		count := l.unreported
		l.unreported = 0
		c.mu.Unlock()
		c.warningLogger().Warn(warning, "count", count)
	}
}
