package registry

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/membership"
	"hawser/proto/support/ticks"
)

const (
	// maxInquiries is how many questions of other nodes may wait for Run, and maxChanging
	// how many changes may be under way. See listenTo for more.
	maxInquiries = 16
	maxChanging  = 256
	// askTimeout bounds the wait for the answers of other nodes.
	askTimeout = 3 * time.Second
	// silenceCheck is how often a waiting request checks whether its node still sends heartbeats.
	silenceCheck = 400 * time.Millisecond
	// askedAtOnce is how many nodes are asked side by side.
	askedAtOnce = 16
)

// nodes returns the ids of the nodes that may have sessions, this one first.
func (r *Registry) nodes() []string {
	ids := []string{r.Node}
	for _, n := range r.View().State.GetNodes() {
		if !membership.HasGone(n) && n.GetId() != r.Node {
			ids = append(ids, n.GetId())
		}
	}
	return ids
}

// askAll asks nodes side by side. It returns their answers by node, and the ids of
// the nodes without one, in order.
func askAll[A any](ctx context.Context, r *Registry, nodes []string, topic string, question proto.Message,
	decode func([]byte) (A, error)) (answers map[string]A, silent []string) {
	ctx, cancel := context.WithTimeout(ctx, askTimeout)
	defer cancel()
	answers = map[string]A{}
	var mu sync.Mutex // guards answers and silent
	var asking sync.WaitGroup
	slots := make(chan struct{}, askedAtOnce)
	for _, node := range nodes {
		slots <- struct{}{}
		asking.Go(func() {
			defer func() { <-slots }()
			text, err := r.ask(ctx, node, topic, question)
			var answer A
			if err == nil {
				answer, err = decode(text)
			}
			mu.Lock()
			defer mu.Unlock()
			if err != nil {
				silent = append(silent, node)
				return
			}
			answers[node] = answer
		})
	}
	asking.Wait()
	slices.Sort(silent)
	return answers, silent
}

// ask returns the answer of one node, which may be this one.
func (r *Registry) ask(ctx context.Context, node, topic string, question proto.Message) ([]byte, error) {
	data, err := proto.Marshal(question)
	if err != nil {
		return nil, err
	}
	if node != r.Node {
		return r.askOther(ctx, node, topic, data)
	}
	if answer := r.topics[topic](data); answer != nil {
		return answer, nil
	}
	return nil, fmt.Errorf("registry: no answer to %s", topic)
}

// askOther stops waiting for a node whose heartbeats have stopped. Such a node can stay in the ring
// for long, for example while the ring is frozen.
func (r *Registry) askOther(ctx context.Context, node, topic string, request []byte) ([]byte, error) {
	var watching sync.WaitGroup
	defer watching.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	if r.IsSilent != nil {
		watching.Go(func() {
			for ticks.Sleep(ctx, silenceCheck) {
				if r.IsSilent(node) {
					cancel()
				}
			}
		})
	}
	return r.Fabric.Ask(ctx, "node."+node+topic, request)
}
