package feed

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"google.golang.org/protobuf/types/known/emptypb"

	"hawser/cluster/nodecall"
	"hawser/cluster/ring"
	clusterv1 "hawser/proto/cluster/v1"
)

func (f *Feed) fetchCall() nodecall.Method[*clusterv1.TenantsAsk, *clusterv1.TenantsCopy] {
	return nodecall.Proto[*clusterv1.TenantsAsk, *clusterv1.TenantsCopy]("/" + f.deps.Table.Name + "/fetch")
}

// applyCall has a request without records. The node responds when it has caught up with it.
func (f *Feed) applyCall() nodecall.Method[*clusterv1.TenantsCopy, *emptypb.Empty] {
	return nodecall.Proto[*clusterv1.TenantsCopy, *emptypb.Empty]("/" + f.deps.Table.Name + "/apply")
}

const (
	fetchTimeout     = 5 * time.Second
	distributeWithin = 3 * time.Second // less than the 5s after which the admin API abandons a forwarded request
	maxParallel      = 64
)

// Routes returns the handlers that the node must serve to other members of its cluster.
func (f *Feed) Routes() map[string]func(ctx context.Context, caller string, request []byte) ([]byte, error) {
	return map[string]func(context.Context, string, []byte) ([]byte, error){
		f.fetchCall().Name: func(_ context.Context, _ string, request []byte) ([]byte, error) {
			return f.fetchCall().Serve(request, f.serveFetch)
		},
		f.applyCall().Name: f.serveApply,
	}
}

func (f *Feed) serveFetch(ask *clusterv1.TenantsAsk) (*clusterv1.TenantsCopy, error) {
	f.ReadLocal()
	have := f.copy.Load()
	if have == nil {
		return nil, f.loadingError()
	}
	response := withoutRecords(have)
	for _, r := range have.GetTenants() {
		if r.GetModifyIndex() > ask.GetAfterIndex() {
			response.Tenants = append(response.Tenants, r)
		}
	}
	return response, nil
}

func (f *Feed) serveApply(ctx context.Context, caller string, request []byte) ([]byte, error) {
	return f.applyCall().Serve(request, func(target *clusterv1.TenantsCopy) (*emptypb.Empty, error) {
		if target.GetClusterId() != f.deps.View().State.GetClusterId() {
			return nil, errors.New("the request is for another cluster")
		}
		return nil, f.CatchUp(ctx, target, caller)
	})
}

// withoutRecords returns the version of a copy.
func withoutRecords(c *clusterv1.TenantsCopy) *clusterv1.TenantsCopy {
	return &clusterv1.TenantsCopy{ClusterId: c.GetClusterId(), Term: c.GetTerm(), ModifyIndex: c.GetModifyIndex(), TenantsHash: c.GetTenantsHash()}
}

// Distribute waits until the running nodes have applied every change that this node's Raft
// member has applied. It returns the sorted IDs of the nodes that did not confirm in time.
func (f *Feed) Distribute(ctx context.Context) (pending []string) {
	f.ReadLocal()
	target := withoutRecords(f.copy.Load())
	ctx, cancel := context.WithTimeout(ctx, distributeWithin)
	defer cancel()
	var others []string
	for _, n := range f.deps.View().State.GetNodes() {
		if n.GetId() != f.deps.Self && ring.IsUp(n) {
			others = append(others, n.GetId())
		}
	}
	_, failures := nodecall.All(others, maxParallel, func(node string) (*emptypb.Empty, error) { return f.applyCall().Call(ctx, f.deps.Call, node, target) })
	return slices.Sorted(maps.Keys(failures))
}

// CatchUp updates the copy until it covers the target. It asks the node named "first" before
// the other nodes.
func (f *Feed) CatchUp(ctx context.Context, target *clusterv1.TenantsCopy, first string) error {
	if f.ReadLocal(); f.covers(target) {
		return nil
	}
	select {
	case f.fetching <- struct{}{}:
		defer func() { <-f.fetching }()
	case <-ctx.Done():
		return context.Cause(ctx)
	}
	failure := errors.New("no other node has the current " + f.deps.Table.Name)
	for _, node := range f.sources(first) {
		if f.ReadLocal(); f.covers(target) || ctx.Err() != nil {
			break
		}
		if err := f.Fetch(ctx, node, target.GetClusterId()); err != nil {
			failure = fmt.Errorf("node %s: %w", node, err)
		}
	}
	if f.covers(target) {
		return nil
	}
	return failure
}

// sources returns the nodes to ask for records: the given node, the running nodes, and the rest.
func (f *Feed) sources(first string) []string {
	var up, down []string
	if first != "" && first != f.deps.Self {
		up = append(up, first)
	}
	for _, n := range f.deps.View().State.GetNodes() {
		switch id := n.GetId(); {
		case id == first || id == f.deps.Self:
		case ring.IsUp(n):
			up = append(up, id)
		default:
			down = append(down, id)
		}
	}
	return append(up, down...)
}

// Fetch installs another node's copy if it is newer. It requests only the changed records
// first. That is not enough if a record was purged or a backup was restored.
func (f *Feed) Fetch(ctx context.Context, node, cluster string) error {
	have := f.copy.Load()
	if have.GetClusterId() != cluster {
		have = nil
	}
	for {
		next, err := f.request(ctx, node, have.GetModifyIndex())
		if err != nil {
			return err
		}
		if next.GetClusterId() != cluster {
			return errors.New("the node belongs to another cluster")
		}
		if have != nil && !isNewer(next, have) {
			return nil
		}
		_, changedHash := ring.MergeTenants(nil, 0, next.GetTenants())
		if err := f.deps.Table.Check(next.GetTenants(), changedHash); err != nil {
			return err
		}
		merged, hash := ring.MergeTenants(have.GetTenants(), have.GetTenantsHash(), next.GetTenants())
		if hash == next.GetTenantsHash() {
			next.Tenants = merged
			f.install(next)
			return nil
		}
		if have == nil {
			return errors.New("the records do not match their hash")
		}
		have = nil
	}
}

func (f *Feed) request(ctx context.Context, node string, afterIndex uint64) (*clusterv1.TenantsCopy, error) {
	ctx, cancel := context.WithTimeout(ctx, fetchTimeout)
	defer cancel()
	return f.fetchCall().Call(ctx, f.deps.Call, node, &clusterv1.TenantsAsk{AfterIndex: afterIndex})
}
