package membership

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

// A diagnosis must not depend on what has failed. The nodes therefore probe each other on demand, and
// report on their peer ports. This needs neither NATS nor a leader, and costs an idle cluster nothing.

const (
	probeTimeout = 2 * time.Second
	// reportTimeout is less than the 5s after which the admin API abandons a forwarded request.
	reportTimeout = probeTimeout + 1500*time.Millisecond
	// probeReuse is how long a node repeats its results, so that many consoles cost no more than one.
	probeReuse = time.Second
	// maxProbed limits the number of nodes that one node probes, apart from the core nodes.
	maxProbed      = 64
	maxReportBytes = 1 << 20
)

// probeRound holds the results of a node's latest probes.
type probeRound struct {
	turn   chan struct{} // capacity 1; held while the other fields are used; never closed
	at     time.Time
	passed []string
	failed []api.FailedProbe
}

// Reachability returns the reports of this node and of all nodes that respond, sorted by ID.
func (m *Member) Reachability(ctx context.Context) []api.NodeReport {
	ctx, cancel := context.WithTimeout(ctx, reportTimeout)
	defer cancel()
	var (
		requests sync.WaitGroup
		mu       sync.Mutex // guards all
		all      []api.NodeReport
	)
	abandon := map[string]context.CancelFunc{}
	for _, id := range m.Others() {
		request, cancel := context.WithCancel(ctx)
		defer cancel()
		abandon[id] = cancel
		requests.Go(func() {
			if r, ok := m.requestReport(request, id); ok {
				mu.Lock()
				defer mu.Unlock()
				all = append(all, r)
			}
		})
	}
	own := m.report(ctx)
	for _, p := range own.Unreachable {
		if cancel := abandon[p.Node]; cancel != nil {
			cancel()
		}
	}
	requests.Wait()
	all = append(all, own)
	slices.SortFunc(all, func(a, b api.NodeReport) int { return strings.Compare(a.ID, b.ID) })
	return all
}

// requestReport returns false if the node does not respond.
func (m *Member) requestReport(ctx context.Context, node string) (r api.NodeReport, ok bool) {
	response, err := m.requestPeer(ctx, http.MethodGet, node, pathReport, nil)
	if err != nil {
		return r, false
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxReportBytes))
	if err != nil || response.StatusCode != http.StatusOK || json.Unmarshal(body, &r) != nil {
		return r, false
	}
	return r, r.ID == node
}

func (m *Member) serveReport(w http.ResponseWriter, r *http.Request) {
	if m.View().Node(callingNode(r)) == nil {
		http.Error(w, errNotMember.Error(), http.StatusServiceUnavailable)
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(m.report(r.Context())) // the caller ignores an incomplete report
}

func (m *Member) report(ctx context.Context) api.NodeReport {
	r := api.NodeReport{ID: m.Self}
	r.Reached, r.Unreachable = m.probeOthers(ctx)
	r.NATSConnected, r.CoreNode = m.fabric.Connected(), m.fabric.Role().CoreInUse()
	if stats := m.lastStats.Load(); stats != nil {
		for _, t := range stats.Troubles {
			r.Troubles = append(r.Troubles, api.Trouble{What: t.GetWhat(), Runbook: t.GetRunbook()})
		}
	}
	return r
}

// probeOthers returns no results if ctx is done first. The caller must not modify the results.
func (m *Member) probeOthers(ctx context.Context) (passed []string, failed []api.FailedProbe) {
	round := &m.probes
	select {
	case round.turn <- struct{}{}:
		defer func() { <-round.turn }()
	case <-ctx.Done():
		return nil, nil
	}
	if time.Since(round.at) < probeReuse {
		return round.passed, round.failed
	}
	ids := probeTargets(m.View().State, m.Self, time.Now())
	_, failures := nodecall.All(ids, max(1, len(ids)), func(id string) (struct{}, error) {
		return struct{}{}, m.probe(ctx, id, probeTimeout)
	})
	if ctx.Err() != nil {
		return nil, nil
	}
	for _, id := range slices.Sorted(maps.Keys(failures)) {
		failed = append(failed, api.FailedProbe{
			Node:    id,
			Refused: isRefused(failures[id]),
			Error:   failures[id].Error(),
		})
	}
	passed = slices.DeleteFunc(ids, func(id string) bool { return failures[id] != nil })
	round.at, round.passed, round.failed = time.Now(), passed, failed
	return passed, failed
}

// probeTargets returns the core nodes, and the other nodes that follow self in ID order. It omits paused nodes,
// whose ports may be closed.
func probeTargets(s *clusterv1.State, self string, now time.Time) (ids []string) {
	nodes := s.GetNodes()
	next := 1 + slices.IndexFunc(nodes, func(n *clusterv1.Node) bool { return n.GetId() == self })
	for i, n := range slices.Concat(nodes[next:], nodes[:next]) {
		isCore := s.GetCore() != nil && ring.IsCore(n)
		isSelected := i < maxProbed || isCore
		if n.GetId() != self && !ring.IsPaused(n, now) && isSelected {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}

func (m *Member) probe(ctx context.Context, node string, timeout time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	_, _, err := m.Port.Probe(ctx, node, m.View().Node(node).GetPeerAddr())
	return err
}

// isRefused reports whether a machine or a proxy has responded, but the node has not.
func isRefused(err error) bool {
	return errors.Is(err, syscall.ECONNREFUSED) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, io.EOF)
}
