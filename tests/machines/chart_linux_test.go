//go:build slow

package machines

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"hawser/tests/harness"
)

// chart is the release "demo" of the Helm chart.
type chart struct {
	*kubelet
	dir string
}

// TestChart operates the Helm chart in a real Kubernetes control plane.
func TestChart(t *testing.T) {
	if unable != "" {
		t.Skip(unable)
	}
	for _, program := range []string{"helm", "kubectl", "etcd", "kube-apiserver", "kube-controller-manager"} {
		if _, err := exec.LookPath(program); err != nil && os.Getenv("CI") == "" {
			t.Skipf("%v; .ci/run installs the program", err)
		}
	}
	site := newSite(t, "chart")
	c := chart{newKubelet(t, site, startKubernetes(t)), site.deploy("helm/hawser")}
	for _, step := range []struct {
		name string
		run  func(t *testing.T)
	}{
		{"Install", c.install},
		{"ExistingSecret", c.existingSecret},
		{"BadConfiguration", c.badConfiguration},
		{"PodIsDown", c.podIsDown},
		{"PodFailsDuringRollout", c.podFailsDuringRollout},
		{"Storage", c.storage},
		{"Scale", c.scale},
		{"ReleasedChart", c.releasedChart},
	} {
		if !t.Run(step.name, step.run) {
			return
		}
	}
}

func (c chart) upgrade(t *testing.T, values ...string) {
	t.Helper()
	c.stopped = nil
	finish(t, c.helm(append([]string{"upgrade", "demo", c.dir, "--reuse-values"}, values...)...))
}

// wantRefused verifies that an upgrade fails with the given text before it changes any resource.
func (c chart) wantRefused(t *testing.T, text string, values ...string) {
	t.Helper()
	before := finish(t, c.helm("history", "demo"))
	out, err := c.helm(append([]string{"upgrade", "demo", c.dir, "--reuse-values"}, values...)...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), text) {
		t.Fatalf("helm upgrade %s: got %v, want %q:\n%s", values, err, text, out)
	}
	if after := finish(t, c.helm("history", "demo")); after != before { // Helm records a revision before it applies it
		t.Errorf("the refused upgrade has created a revision:\n%s", after)
	}
}

func (c chart) wantStopped(t *testing.T, want ...int) {
	t.Helper()
	if !slices.Equal(c.stopped, want) {
		t.Fatalf("Kubernetes has stopped the running pods %v, want %v", c.stopped, want)
	}
}

func (c chart) publish(t *testing.T, ordinal int) {
	t.Helper()
	key := string(c.secret(t, "demo-hawser")["api.key"])
	c.await(t, "the generated API key can publish with history", func() bool {
		status, _ := request(http.MethodPost, "http://"+podAddress(ordinal)+":8060/v1/publish", key,
			`{"tenant":"demo","channel":"chat","data":1}`)
		return status == http.StatusOK && c.containers[ordinal].ready
	})
}

func (c chart) install(t *testing.T) {
	finish(t, c.helm("lint", "--strict", c.dir, "--set=image.repository=example"))
	must(t, os.WriteFile(c.kubernetes.dir+"/values.yaml",
		[]byte(c.example(t, "public_url")+"drainSeconds: 20\nstorage: {className: fast}\n"), 0o600))
	// The kubelet has no API for exec.
	install, status, _ := strings.Cut(c.example(t, "helm install"), "kubectl exec demo-hawser-0 -- hawser")
	c.runScript(t, install)
	c.awaitRollout(t, 3)
	c.publish(t, 0)
	p := c.containers[0].pod
	c.await(t, "the command line in a pod shows the status", func() bool {
		out, err := c.command(t, p, strings.Fields(status)...).Output()
		return err == nil && strings.Contains(string(out), "failure tolerance")
	})
	grace, config := p.Spec.TerminationGracePeriodSeconds, c.data(t, p.configMap())["hawser.yml"]
	if grace != 65 || !strings.Contains(config, "drain_timeout: 20s") {
		t.Errorf("the grace period is %d s for this configuration:\n%s", grace, config)
	}
}

func (c chart) badConfiguration(t *testing.T) {
	c.upgrade(t, "--set=config.edge.max_connections=many")
	c.await(t, "the first pod rejects the configuration", func() bool {
		top := c.containers[2]
		return !top.running() && strings.Contains(top.output.String(), "max_connections")
	})
	c.crash(t, 0)
	delete(c.broken, 0)
	c.await(t, "another pod restarts with its own configuration", func() bool {
		return c.containers[0].ready && c.containers[1].ready
	})
	c.wantStopped(t, 2)

	// The rollback runs the check Job, and replaces only the failed pod.
	rollback := background(t, c.helm("rollback", "demo"))
	c.await(t, "the rollback ends", func() bool { return !rollback.running() })
	if job := c.containers[maxPods]; !rollback.ProcessState.Success() || job.process == nil {
		t.Fatal("the rollback has failed or has not run the Job")
	}
	c.awaitRollout(t, 3)
	c.wantStopped(t, 2)
}

func (c chart) podIsDown(t *testing.T) {
	c.crash(t, 0)
	c.await(t, "the other pods serve", func() bool { return c.containers[1].ready && c.containers[2].ready })
	c.wantRefused(t, "would stop demo-hawser-2 while demo-hawser-0 is not ready", "--set=image.tag=next")
	c.upgrade(t, "--set=service.port=80") // restarts no pod

	earlier := c.containers[maxPods].Metadata.UID
	rollback := background(t, c.helm("rollback", "demo", "2"))
	c.await(t, "the Job refuses the rollback", func() bool {
		job := c.containers[maxPods]
		return job.Metadata.UID != earlier && !job.running() &&
			strings.Contains(job.output.String(), "the cluster cannot spare")
	})
	// Skips the retries.
	c.call(t, http.MethodPatch, "/apis/batch/v1/namespaces/default/jobs/demo-hawser-check",
		`{"spec": {"activeDeadlineSeconds": 1}}`)
	c.await(t, "the rollback ends", func() bool { return !rollback.running() })
	if rollback.ProcessState.Success() {
		t.Error("the rollback has succeeded")
	}
	finish(t, c.helm("rollback", "demo", "--no-hooks")) // ends the status pending-rollback
	c.wantStopped(t)

	// The manual's way to give the failed pod a new template first.
	replace := c.example(t, "OnDelete", "values.yaml", "values.yaml --set=resources.requests.memory=2Gi")
	deletion, lastLine := strings.Index(replace, "kubectl delete"), strings.LastIndex(replace, "kubectl patch")
	c.runScript(t, saveValues+replace[:deletion])
	c.await(t, "the controller has seen the upgrade", func() bool { return c.set(t).isObserved() })
	c.runScript(t, replace[deletion:lastLine])
	delete(c.broken, 0)
	c.await(t, "the new pod is ready", func() bool {
		return c.containers[0].revision() != c.containers[1].revision() && c.containers[0].ready
	})
	c.wantStopped(t)
	c.runScript(t, replace[lastLine:])
	c.awaitRollout(t, 3)
	c.wantStopped(t, 2, 1)
}

func (c chart) podFailsDuringRollout(t *testing.T) {
	keys, old := c.secret(t, "demo-hawser"), c.containers[2].revision()
	c.upgrade(t, "--set-json=config.edge.max_connections=1000000")
	c.await(t, "the first pod is replaced", func() bool { return c.containers[2].revision() != old })
	c.crash(t, 0)
	var since time.Time
	c.await(t, "the new pod delays the rollout", func() bool {
		if !strings.Contains(c.containers[2].reason, "cannot spare demo-hawser-1, because demo-hawser-0") ||
			since.IsZero() {
			since = time.Now()
		}
		return len(c.stopped) > 1 || time.Since(since) > 2*time.Second
	})
	c.wantStopped(t, 2)
	c.publish(t, 1)
	c.wantRefused(t, "would stop demo-hawser-2 while demo-hawser-0 is not ready", "--set=image.tag=next")

	delete(c.broken, 0)
	c.awaitRollout(t, 3)
	c.wantStopped(t, 2, 1, 0)
	if !reflect.DeepEqual(c.secret(t, "demo-hawser"), keys) {
		t.Error("helm upgrade has replaced the keys")
	}
}

// storage follows "Expand the volumes" in the manual.
func (c chart) storage(t *testing.T) {
	c.wantRefused(t, "storage.size cannot change from 16Gi to 64Gi",
		"--set=storage.size=64Gi,config.nats.max_store=50GiB")
	c.wantRefused(t, "storage.className cannot change", "--set=storage.className=slow")
	c.upgrade(t, "--set=storage.size=16384Mi") // the same size

	c.call(t, http.MethodDelete, setsAPI+"demo-hawser", `{"propagationPolicy": "Orphan"}`)
	c.await(t, "the StatefulSet is deleted", func() bool {
		status, _ := request(http.MethodGet, kubernetesURL+setsAPI+"demo-hawser", c.token, "")
		return status == http.StatusNotFound
	})
	c.wantRefused(t, "the claim data-demo-hawser-0 requests only 16Gi", "--set=storage.size=64Gi")
	c.awaitPods(t)
	c.upgrade(t) // creates the StatefulSet again
	c.awaitRollout(t, 3)
	c.call(t, http.MethodPost, "/apis/storage.k8s.io/v1/storageclasses",
		`{"metadata": {"name": "fast"}, "provisioner": "example.org/disks", "allowVolumeExpansion": true}`)
	for i := range 3 {
		claim := coreAPI + "persistentvolumeclaims/data-" + podName(i)
		c.call(t, http.MethodPatch, claim+"/status", `{"status": {"phase": "Bound"}}`)
		c.await(t, "the claim can be expanded", func() bool {
			status, _ := request(http.MethodPatch, kubernetesURL+claim+"?dryRun=All", c.token,
				`{"spec": {"resources": {"requests": {"storage": "64Gi"}}}}`)
			return status == http.StatusOK
		})
	}
	expand, upgrade, _ := strings.Cut(c.example(t, "patch pvc", "values.yaml", "values.yaml --set=storage.size=64Gi"),
		"helm ")
	c.runScript(t, saveValues+expand)
	c.awaitPods(t)
	c.runScript(t, "helm "+upgrade)
	c.awaitRollout(t, 3)
	c.wantStopped(t)
}

func (c chart) awaitPods(t *testing.T) {
	t.Helper()
	c.await(t, "the pods are ready", func() bool {
		return c.containers[0].ready && c.containers[1].ready && c.containers[2].ready
	})
}

func (c chart) scale(t *testing.T) {
	c.upgrade(t, "--set=replicas=4")
	c.awaitRollout(t, 4)
	c.await(t, "the command line in a pod shows four active nodes", func() bool {
		out, err := c.command(t, c.containers[3].pod, "node", "ls").Output()
		return err == nil && strings.Count(string(out), " active ") == 4
	})
	c.publish(t, 3)
	c.wantRefused(t, "would stop demo-hawser-2 and demo-hawser-3 at the same time", "--set=replicas=3,image.tag=next")
	c.wantStopped(t)
	var maps struct{ Items []any }
	c.get(t, coreAPI+"configmaps?labelSelector=app.kubernetes.io/instance=demo", &maps)
	if len(maps.Items) != 1 {
		t.Errorf("got %d ConfigMaps, want only the one in use", len(maps.Items))
	}
}

// releasedChart upgrades a second release, whose pods do not run, from the chart of the previous release.
func (c chart) releasedChart(t *testing.T) {
	old := harness.Previous.Tree(t)
	finish(t, c.helm("install", "old", old+"/deploy/helm/hawser", "--set=image.repository=example,storage.size=1.5Gi"))
	c.await(t, "the pods exist", func() bool { return len(c.pods(t, "old")) == 3 })
	before := c.data(t, c.pods(t, "old")[0].configMap())
	finish(t, c.helm("upgrade", "old", c.dir, "--reuse-values", "--set=config.nats.max_store=1GiB"))
	c.await(t, "the first pod has the new configuration", func() bool {
		pods := c.pods(t, "old")
		return len(pods) == 3 && strings.Contains(c.data(t, pods[2].configMap())["hawser.yml"], "max_store: 1GiB")
	})
	if after := c.data(t, c.pods(t, "old")[0].configMap()); fmt.Sprint(after) != fmt.Sprint(before) {
		t.Errorf("the configuration of the old pods has changed to %v", after)
	}
	finish(t, c.helm("rollback", "old", "--no-hooks")) // the check Job of this release does not run either
}
