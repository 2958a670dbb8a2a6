package backup

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"time"

	"hawser/cluster/membership"
	"hawser/cluster/nodecall"
	"hawser/proto/support/ticks"
)

const (
	// stepCall is the name of the call with which a node receives steps.
	stepCall = "restore.*"
	maxSteps = 8
	// holdTime is how long a node leaves the streams alone after the last message from a restore.
	holdTime  = 15 * time.Second
	holdEvery = 2 * time.Second
	// stepPatience is how long a step is repeated. It exceeds holdTime, so that a restore can follow
	// an interrupted one.
	stepPatience = 30 * time.Second
	stepTimeout  = 10 * time.Second // for one attempt
	stepPause    = 100 * time.Millisecond
)

// The steps of a restore that every node performs, in order. All of them may be repeated.
const (
	stepHold     = "hold"     // do not create, update or delete streams for holdTime
	stepLists    = "lists"    // fetch the access lists from the restoring node
	stepReplaced = "replaced" // forget the epochs, and begin a new journal segment
	stepRelease  = "release"  // end the hold
	stepReady    = "ready"    // succeed once the streams are usable
)

// A step is a request from the node that runs a restore. The response is an error message, or empty.
type step struct {
	Name    string `json:"name"`
	Restore string `json:"restore"` // identifies the restore
	From    string `json:"from"`
	Journal bool   `json:"journal,omitempty"` // the restore replaces the journal
	// Incarnation is the highest incarnation of the receiving node in the restored journal.
	Incarnation uint64 `json:"incarnation,omitempty"`
}

// receiveStep handles a message from the restoring node. It must not block.
func (s *Service) receiveStep(_ string, data []byte, reply func([]byte)) {
	respond := func(err error) {
		if err != nil {
			reply([]byte(err.Error()))
			return
		}
		reply(nil)
	}
	var st step
	if err := json.Unmarshal(data, &st); err != nil {
		respond(err)
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.closed:
	case st.Name == stepHold || st.Name == stepRelease: // these must take effect in order
		respond(s.changeHold(st))
	case len(s.steps) < maxSteps:
		s.steps <- struct{}{}
		s.running.Go(func() {
			defer func() { <-s.steps }()
			ctx, cancel := context.WithTimeout(s.lifetime, stepTimeout)
			defer cancel()
			respond(s.performStep(ctx, st))
		})
	}
}

// changeHold begins, extends or ends the hold. The caller must hold mu.
func (s *Service) changeHold(st step) error {
	other := s.heldBy != st.Restore && s.Hold.IsActive()
	if st.Name == stepRelease {
		if !other {
			s.Hold.end()
			s.recheckStreams()
		}
		return nil
	}
	if other {
		return errors.New("another restore is running")
	}
	if s.heldBy != st.Restore && st.Journal && s.CheckDrain() != nil {
		// A new incarnation would cancel the drain.
		return errors.New("the node is draining; wait until it has stopped, or run hawser node undrain")
	}
	s.heldBy = st.Restore
	s.Hold.extend()
	return nil
}

func (s *Service) recheckStreams() {
	s.Fabric.RecheckStreams()
	if s.Journal != nil {
		s.Journal.Refresh()
	}
}

func (s *Service) performStep(ctx context.Context, st step) error {
	switch st.Name {
	case stepLists:
		if st.From != s.Node && !s.Access.FetchFrom(ctx, st.From) {
			return errors.New("cannot fetch the access lists")
		}
		return nil
	case stepReplaced:
		s.recheckStreams()
		return s.renewSegment(ctx, st)
	case stepReady:
		return s.Fabric.StreamsVerified()
	}
	return fmt.Errorf("unknown step %q", st.Name)
}

func (s *Service) renewSegment(ctx context.Context, st step) error {
	s.renewing.Lock()
	defer s.renewing.Unlock()
	if !st.Journal || s.Journal == nil || s.renewedFor == st.Restore {
		return nil
	}
	s.Journal.Discard()
	if err := s.RenewSegment(ctx, st.Incarnation); err != nil {
		return err
	}
	s.renewedFor = st.Restore
	return nil
}

// liveNodes returns the IDs of the nodes that must take part in a restore. A node that is down
// checks the streams when it returns.
func (s *Service) liveNodes() (all []string) {
	for _, n := range s.View().State.GetNodes() {
		if n.GetId() == s.Node || !membership.HasGone(n) {
			all = append(all, n.GetId())
		}
	}
	return all
}

func (r *restore) encodeStep(name, node string) []byte {
	// Encoding a step cannot fail.
	data, _ := json.Marshal(step{
		Name:        name,
		Restore:     r.id,
		From:        r.Node,
		Journal:     r.journal != nil,
		Incarnation: r.incarnations[node],
	})
	return data
}

// runStep has every live node perform a step. It returns the error of one of the nodes that did not.
func (r *restore) runStep(ctx context.Context, name string) error {
	nodes := r.liveNodes()
	_, failures := nodecall.All(nodes, len(nodes), func(node string) (struct{}, error) {
		return struct{}{}, retry(ctx, func(ctx context.Context) error { return r.askNode(ctx, name, node) })
	})
	for _, node := range nodes {
		if err := failures[node]; err != nil {
			return fmt.Errorf("node %s: %w", node, err)
		}
	}
	return nil
}

func (r *restore) askNode(ctx context.Context, name, node string) error {
	response, err := nodecall.OverNATS(r.Fabric)(ctx, node, stepCall, r.encodeStep(name, node))
	record := r.View().Node(node)
	hasGone := record == nil || membership.HasGone(record)
	if err != nil && node != r.Node && hasGone {
		return nil
	}
	switch {
	case errors.Is(err, nodecall.ErrNotServed):
		return errors.New("the node is not connected to NATS")
	case err != nil:
		return fmt.Errorf("no response: %w", err)
	case len(response) > 0:
		return errors.New(string(response))
	}
	return nil
}

// retry calls try until it succeeds, for at most stepPatience. It returns the last error that was
// not caused by that limit.
func retry(ctx context.Context, try func(context.Context) error) (last error) {
	ctx, cancel := context.WithTimeout(ctx, stepPatience)
	defer cancel()
	for {
		attempt, done := context.WithTimeout(ctx, stepTimeout)
		err := try(attempt)
		done()
		if err == nil || last == nil || ctx.Err() == nil {
			last = err
		}
		if err == nil {
			return last
		}
		if !ticks.Sleep(ctx, stepPause) {
			return last
		}
	}
}

// holdStreams keeps all nodes from changing the streams until release is called. The caller must
// call release even after an error, and may call it more than once.
func (r *restore) holdStreams(ctx context.Context) (release func() error, err error) {
	holding, stop := context.WithCancel(ctx)
	var renewing sync.WaitGroup
	hold := make(map[string][]byte) // encoded now, because the restore changes r.incarnations
	for _, node := range r.liveNodes() {
		hold[node] = r.encodeStep(stepHold, node)
	}
	renewing.Go(func() {
		for range ticks.Each(holding, holdEvery) {
			for node, data := range hold {
				_ = r.Fabric.Tell(nodecall.Subject(stepCall, node), data) // Activate detects the effects of a lost hold
			}
		}
	})
	err = r.runStep(ctx, stepHold)
	held := err == nil
	return sync.OnceValue(func() error {
		stop()
		renewing.Wait()
		if held {
			return r.runStep(ctx, stepRelease)
		}
		for node := range hold { // waiting for the node that refused would delay the error
			// If this message is lost, the hold expires.
			_ = r.Fabric.Tell(nodecall.Subject(stepCall, node), r.encodeStep(stepRelease, node))
		}
		return nil
	}), err
}
