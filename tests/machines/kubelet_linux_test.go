//go:build slow

package machines

import (
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"
)

// kubelet runs the pods of the release "demo". Each pod is a process with the address, host names,
// files, environment and user that Kubernetes would give it. The kubelet has no goroutine, and works
// only while the test waits in await.
type kubelet struct {
	*kubernetes
	site  *cluster
	owner *testing.T // the test that the processes belong to

	containers [maxPods + 1]container // by ordinal
	broken     map[int]bool           // the ordinals of the pods whose containers do not start
	stopped    []int                  // the ordinals of the running pods that Kubernetes has stopped, in order
}

// container is the state of the last pod with a given ordinal.
type container struct {
	pod
	*process
	stopping, started, ready bool
	reason                   string // the response to the last readiness probe
	status                   string // the status that was last reported
}

func newKubelet(t *testing.T, site *cluster, k *kubernetes) *kubelet {
	l := &kubelet{kubernetes: k, site: site, owner: t, broken: map[int]bool{}}
	for i := range l.containers {
		plugIn(t, podName(i), fmt.Sprint("pod-", i), podAddress(i))
		binary := filepath.Join(l.root(i), "usr/local/bin/hawser")
		must(t, os.MkdirAll(filepath.Dir(binary), 0o755))
		must(t, os.Link(site.hawser, binary))
	}
	return l
}

// await runs the pods until a condition holds.
func (l *kubelet) await(t *testing.T, what string, condition func() bool) {
	t.Helper()
	eventually(t, what, func() bool {
		for _, p := range l.pods(t, "demo") {
			l.sync(t, p)
		}
		return condition()
	})
}

type statefulSet struct {
	Metadata struct{ Generation int }
	Status   struct{ ObservedGeneration, UpdatedReplicas, ReadyReplicas int }
}

func (s statefulSet) isObserved() bool { return s.Status.ObservedGeneration == s.Metadata.Generation }

func (l *kubelet) set(t *testing.T) (s statefulSet) {
	l.get(t, setsAPI+"demo-hawser", &s)
	return s
}

// awaitRollout waits until the given number of pods are ready and have the StatefulSet's revision.
func (l *kubelet) awaitRollout(t *testing.T, replicas int) {
	t.Helper()
	l.await(t, "the rollout is complete", func() bool {
		set := l.set(t)
		for _, c := range l.containers[:replicas] {
			if !c.ready || c.stopping {
				return false
			}
		}
		return set.isObserved() && set.Status.UpdatedReplicas == replicas && set.Status.ReadyReplicas == replicas
	})
}

// crash kills a pod's container, which does not restart until its entry in broken is deleted.
func (l *kubelet) crash(t *testing.T, ordinal int) {
	t.Helper()
	l.broken[ordinal] = true
	l.containers[ordinal].kill()
	l.await(t, "the pod is reported as not ready", func() bool { return !l.containers[ordinal].ready })
}

func (l *kubelet) sync(t *testing.T, p pod) {
	c, url := &l.containers[p.ordinal()], kubernetesURL+coreAPI+"pods/"+p.Metadata.Name
	isJob, isNew := p.ordinal() == maxPods, c.Metadata.UID != p.Metadata.UID
	switch {
	case p.Metadata.DeletionTimestamp != "":
		if isNew || !c.running() {
			request(http.MethodDelete, url, l.token,
				fmt.Sprintf(`{"gracePeriodSeconds": 0, "preconditions": {"uid": %q}}`, p.Metadata.UID))
		} else if !c.stopping {
			c.stopping, c.ready, l.stopped = true, false, append(l.stopped, p.ordinal())
			must(t, c.Process.Signal(syscall.SIGTERM))
		}
		return
	case isNew && isJob && p.Spec.NodeName != "":
		return // an earlier attempt of the Job
	case isNew:
		// Kubernetes waits for the kubelet only if the deleted pod was bound to a machine.
		l.call(t, http.MethodPost, coreAPI+"pods/"+p.Metadata.Name+"/binding",
			fmt.Sprintf(`{"metadata": {"name": %q}, "target": {"name": "machine"}}`, p.Metadata.Name))
		*c = container{pod: p, process: l.startContainer(l.owner, p)}
	case c.running() || isJob || l.broken[p.ordinal()]:
	case !c.ProcessState.Exited(): // the test has killed the process
		c.process, c.started = l.startContainer(l.owner, p), false
	case c.ProcessState.ExitCode() != 78: // an invalid configuration would fail again
		t.Fatalf("%s has ended with %v", p.Metadata.Name, c.ProcessState)
	}
	if status := c.probe(t); status != c.status {
		request(http.MethodPatch, url+"/status", l.token,
			fmt.Sprintf(`{"metadata": {"uid": %q}, "status": %s}`, p.Metadata.UID, status))
		c.status = status
	}
}

// longAgo is the time since which every pod claims to be ready. The controller then ignores
// minReadySeconds, as it always does before Kubernetes 1.34.
var longAgo = time.Now().Add(-time.Hour).Format(time.RFC3339)

// probe runs the container's probes, and returns the status of the pod as JSON.
func (c *container) probe(t *testing.T) string {
	spec := c.Spec.Containers[0]
	switch {
	case c.ordinal() == maxPods && c.running():
		return `{"phase": "Running"}`
	case c.ordinal() == maxPods && c.ProcessState.Success():
		return `{"phase": "Succeeded"}`
	case c.ordinal() == maxPods:
		return `{"phase": "Failed"}`
	case !c.running():
		c.started, c.ready = false, false
	case c.started:
		c.ready, c.reason = c.check(spec.ReadinessProbe)
	default:
		c.started, _ = c.check(spec.StartupProbe)
		if c.started {
			if alive, reason := c.check(spec.LivenessProbe); !alive {
				t.Errorf("the liveness probe of %s fails: %s", c.Metadata.Name, reason)
			}
		}
	}
	ready := map[bool]string{true: "True", false: "False"}[c.ready]
	return fmt.Sprintf(`{"phase": "Running", "conditions": [{"type": "Ready", "status": %q, "lastTransitionTime": %q}],
		"containerStatuses": [{"name": "hawser", "started": %t}]}`, ready, longAgo, c.started)
}
