package registry

import (
	"maps"
	"slices"
	"sync"
	"time"

	"google.golang.org/protobuf/proto"

	"hawser/cluster/admin/api"
	"hawser/edge/observe/traffic"
	clusterv1 "hawser/proto/cluster/v1"
)

// trafficArchive keeps the sums of all nodes' completed steps of one length, because a node's own history
// ends with its process. Its methods are safe for concurrent use.
type trafficArchive struct {
	length time.Duration

	mu    sync.Mutex
	state archiveState // guarded by mu
}

// archiveState is also sent to other nodes, as JSON. Steps are identified by their start in Unix seconds.
type archiveState struct {
	Steps  map[int64]archivedStep `json:"steps"`
	Newest map[string]int64       `json:"newest"` // by node, the last step that needs no further request
}

type archivedStep struct {
	Sum      *clusterv1.TrafficStep `json:"sum"` // never modified
	Nodes    int                    `json:"nodes"`
	Expected int                    `json:"expected"` // the number of running nodes when the step was first collected
}

func newTrafficArchive(length time.Duration) *trafficArchive {
	return &trafficArchive{length: length, state: archiveState{map[int64]archivedStep{}, map[string]int64{}}}
}

// completeThrough returns the time after which the archive lacks steps of one of the given nodes.
func (a *trafficArchive) completeThrough(nodes []string) int64 {
	a.mu.Lock()
	defer a.mu.Unlock()
	oldest := a.state.Newest[nodes[0]]
	for _, node := range nodes {
		oldest = min(oldest, a.state.Newest[node])
	}
	return oldest
}

// add adds the completed steps that the archive does not have yet. The request was sent at the given time
// to the given number of nodes.
func (a *trafficArchive) add(answers map[string]*clusterv1.TrafficAnswer, asked int, at time.Time) {
	a.mu.Lock()
	defer a.mu.Unlock()
	newest, seconds := at.Add(-a.length-stepGrace).Unix(), int64(a.length/time.Second)
	for node, answer := range answers {
		known, last := a.state.Newest[node], a.state.Newest[node]
		for _, s := range answer.GetSteps() {
			if s.GetBegan() <= known || s.GetBegan() > newest {
				continue
			}
			step, sum := a.state.Steps[s.GetBegan()], proto.CloneOf(s)
			if step.Sum == nil {
				step.Expected = asked
			} else {
				traffic.Add(sum, step.Sum)
			}
			if s.GetBegan() != last { // a delayed node can record a step twice
				step.Nodes++
			}
			step.Sum, last = sum, s.GetBegan()
			a.state.Steps[last] = step
		}
		a.state.Newest[node] = max(last, newest-2*seconds)
	}
	oldest := newest - int64(traffic.Retention(a.length)/time.Second)
	maps.DeleteFunc(a.state.Steps, func(began int64, _ archivedStep) bool { return began <= oldest })
	maps.DeleteFunc(a.state.Newest, func(_ string, began int64) bool { return began <= oldest })
}

// stepsAfter returns the steps that began after the given time, oldest first.
func (a *trafficArchive) stepsAfter(after int64) []api.TrafficStep {
	steps, archived := []api.TrafficStep{}, a.export().Steps
	for _, began := range slices.Sorted(maps.Keys(archived)) {
		if s := archived[began]; began > after {
			step := stepOf(s.Sum)
			step.Partial = s.Nodes < s.Expected
			steps = append(steps, step)
		}
	}
	return steps
}

func (a *trafficArchive) export() archiveState {
	a.mu.Lock()
	defer a.mu.Unlock()
	return archiveState{maps.Clone(a.state.Steps), maps.Clone(a.state.Newest)}
}

// adopt replaces the archive with that of another node, if that one contains more.
func (a *trafficArchive) adopt(other archiveState) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if other.Newest != nil && other.size() > a.state.size() {
		a.state = other
	}
}

// size returns the number of the nodes' steps that were added.
func (s archiveState) size() (n int) {
	for _, step := range s.Steps {
		n += step.Nodes
	}
	return n
}
