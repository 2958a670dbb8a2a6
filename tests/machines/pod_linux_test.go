//go:build slow

package machines

import (
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
)

// pod holds the parts of a Kubernetes Pod that kubelet implements.
type pod struct {
	Metadata struct {
		Name, UID, DeletionTimestamp string
		Labels                       map[string]string
	}
	Spec struct {
		NodeName                      string
		TerminationGracePeriodSeconds int
		SecurityContext               struct{ RunAsUser, RunAsGroup int }
		Containers                    []struct {
			Args []string
			Env  []struct {
				Name, Value string
				ValueFrom   struct {
					FieldRef     struct{ FieldPath string }
					SecretKeyRef struct{ Name, Key string }
				}
			}
			Ports []struct {
				Name          string
				ContainerPort int
			}
			VolumeMounts                                []struct{ Name, MountPath, SubPath string }
			StartupProbe, LivenessProbe, ReadinessProbe probe
		}
		Volumes []struct {
			Name      string
			Secret    *secretVolume
			Projected struct {
				Sources []struct {
					ConfigMap *struct{ Name string }
					Secret    *secretVolume
				}
			}
		}
	}
}

type probe struct {
	HTTPGet struct{ Path, Port, Scheme string }
}

type secretVolume struct {
	Name, SecretName string
	Items            []struct{ Key, Path string }
}

// maxPods is the number of addresses for the pods of the StatefulSet. The pods of Jobs use the next address.
const maxPods = 4

func podName(ordinal int) string    { return fmt.Sprint("demo-hawser-", ordinal) }
func podAddress(ordinal int) string { return fmt.Sprint("10.0.0.", 21+ordinal) }

// ordinal returns maxPods for the pod of a Job.
func (p pod) ordinal() int {
	if n, err := strconv.Atoi(strings.TrimPrefix(p.Metadata.Name, "demo-hawser-")); err == nil {
		return n
	}
	return maxPods
}

func (p pod) revision() string { return p.Metadata.Labels["controller-revision-hash"] }

// configMap returns the name of the ConfigMap that the pod mounts.
func (p pod) configMap() string {
	for _, v := range p.Spec.Volumes {
		for _, source := range v.Projected.Sources {
			if source.ConfigMap != nil {
				return source.ConfigMap.Name
			}
		}
	}
	return ""
}

// check sends the request of a probe.
func (p pod) check(probe probe) (ok bool, body string) {
	for _, port := range p.Spec.Containers[0].Ports {
		if get := probe.HTTPGet; port.Name == get.Port {
			status, body := request(http.MethodGet,
				fmt.Sprintf("%s://%s:%d%s",
					strings.ToLower(get.Scheme), podAddress(p.ordinal()), port.ContainerPort, get.Path),
				"", "")
			return status == http.StatusOK, string(body)
		}
	}
	return false, "the probe has no port"
}

func (l *kubelet) root(ordinal int) string { return filepath.Join(l.site.dir, podName(ordinal)) }

// startContainer mounts the current contents of a pod's volumes, and starts its process.
func (l *kubelet) startContainer(t *testing.T, p pod) *process {
	root, hosts := l.root(p.ordinal()), "127.0.0.1 localhost\n"
	for i := range maxPods {
		hosts += fmt.Sprintf("%s %s.demo-hawser-nodes.default.svc.cluster.local\n", podAddress(i), podName(i))
	}
	podFile(t, root, "etc/hosts", hosts)
	for _, mount := range p.Spec.Containers[0].VolumeMounts {
		files := l.volumeFiles(t, p, mount.Name)
		if mount.SubPath != "" {
			podFile(t, root, mount.MountPath, files[mount.SubPath])
			continue
		}
		must(t, os.MkdirAll(filepath.Join(root, mount.MountPath), 0o755))
		for name, text := range files {
			podFile(t, root, filepath.Join(mount.MountPath, name), text)
		}
		if len(files) == 0 {
			must(t, os.Chmod(filepath.Join(root, mount.MountPath), 0o770))
		}
	}
	run(t, "chgrp", "-R", fmt.Sprint(p.Spec.SecurityContext.RunAsGroup), root)
	return background(t, l.command(t, p, p.Spec.Containers[0].Args...))
}

// volumeFiles returns the files that a volume gets from ConfigMaps and Secrets.
func (l *kubelet) volumeFiles(t *testing.T, p pod, name string) map[string]string {
	files := map[string]string{}
	addSecret := func(v *secretVolume) {
		if v != nil {
			secret := l.secret(t, v.Name+v.SecretName)
			for _, item := range v.Items {
				files[item.Path] = string(secret[item.Key])
			}
		}
	}
	for _, v := range p.Spec.Volumes {
		if v.Name != name {
			continue
		}
		addSecret(v.Secret)
		for _, source := range v.Projected.Sources {
			addSecret(source.Secret)
			if source.ConfigMap != nil {
				files["hawser.yml"] = l.data(t, source.ConfigMap.Name)["hawser.yml"]
			}
		}
	}
	return files
}

// podFile writes a file below a pod's root directory.
func podFile(t *testing.T, root, name, text string) {
	t.Helper()
	path := filepath.Join(root, name)
	must(t, os.MkdirAll(filepath.Dir(path), 0o755))
	must(t, os.WriteFile(path, []byte(text), 0o440))
}

var variableReference = regexp.MustCompile(`\$\(\w+\)`)

// command returns a command that runs hawser in a pod, like "kubectl exec".
func (l *kubelet) command(t *testing.T, p pod, args ...string) *exec.Cmd {
	user, root := p.Spec.SecurityContext, l.root(p.ordinal())
	command := exec.Command("nsenter", append([]string{
		"--net=/run/netns/" + podName(p.ordinal()),
		"--root=" + root,
		"--wd=" + root,
		fmt.Sprint("--setuid=", user.RunAsUser),
		fmt.Sprint("--setgid=", user.RunAsGroup),
		"/usr/local/bin/hawser",
	}, args...)...)
	values, fields := map[string]string{}, map[string]string{"metadata.name": p.Metadata.Name}
	for label, value := range p.Metadata.Labels {
		fields["metadata.labels['"+label+"']"] = value
	}
	command.Env = []string{}
	for _, v := range p.Spec.Containers[0].Env {
		value := variableReference.ReplaceAllStringFunc(v.Value, func(reference string) string {
			return values[reference]
		}) +
			fields[v.ValueFrom.FieldRef.FieldPath]
		if key := v.ValueFrom.SecretKeyRef; key.Name != "" {
			value = string(l.secret(t, key.Name)[key.Key])
		}
		values["$("+v.Name+")"] = value
		command.Env = append(command.Env, v.Name+"="+value)
	}
	return command
}
