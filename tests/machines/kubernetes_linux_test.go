//go:build slow

package machines

import (
	"crypto/rand"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"
)

// request returns the status and the body of a response, or 0 if the request has failed.
func request(method, url, token, body string) (int, []byte) {
	r, err := http.NewRequest(method, url, strings.NewReader(body))
	if err != nil {
		return 0, nil
	}
	if token != "" {
		r.Header.Set("Authorization", "Bearer "+token)
	}
	r.Header.Set("Content-Type", "application/json")
	if method == http.MethodPatch {
		r.Header.Set("Content-Type", "application/merge-patch+json")
	}
	// Like the kubelet's probes, this client does not verify certificates.
	web := &http.Client{
		Timeout:   20 * time.Second,
		Transport: &http.Transport{TLSClientConfig: &tls.Config{InsecureSkipVerify: true}, DisableKeepAlives: true},
	}
	response, err := web.Do(r)
	if err != nil {
		return 0, nil
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body) // the caller rejects an incomplete body
	return response.StatusCode, text
}

// process is a command that runs until the test ends, at the latest.
type process struct {
	*exec.Cmd
	output strings.Builder // readable once done is closed
	done   chan struct{}
}

// background starts a process, and logs its output if the test fails.
func background(t *testing.T, command *exec.Cmd) *process {
	t.Helper()
	p := &process{Cmd: command, done: make(chan struct{})}
	command.Stdout, command.Stderr = &p.output, &p.output
	must(t, command.Start())
	go func() {
		defer close(p.done)
		_ = command.Wait() // ProcessState has the result
	}()
	t.Cleanup(func() {
		p.kill()
		if text := p.output.String(); t.Failed() {
			t.Logf("%v:\n%s", command.Args, text[max(0, len(text)-3000):])
		}
	})
	return p
}

func (p *process) kill() {
	_ = p.Process.Kill() // the process may have exited
	<-p.done
}

func (p *process) running() bool {
	select {
	case <-p.done:
		return false
	default:
		return true
	}
}

const (
	kubernetesURL = "https://127.0.0.1:6443"
	coreAPI       = "/api/v1/namespaces/default/"
	setsAPI       = "/apis/apps/v1/namespaces/default/statefulsets/"
)

// kubernetes is a control plane without nodes.
type kubernetes struct{ dir, token string }

func startKubernetes(t *testing.T) *kubernetes {
	k := &kubernetes{dir: "/run/kubernetes", token: rand.Text()}
	must(t, os.Mkdir(k.dir, 0o700))
	must(t, os.WriteFile(k.dir+"/tokens", []byte(k.token+",admin,admin,system:masters\n"), 0o600))
	must(t, os.WriteFile(k.dir+"/config",
		fmt.Appendf(nil, `{"apiVersion": "v1", "kind": "Config", "current-context": "test",
		"clusters": [{"name": "test", "cluster": {"server": %q, "insecure-skip-tls-verify": true}}], "users": [{"name": "test", "user": {"token": %q}}],
		"contexts": [{"name": "test", "context": {"cluster": "test", "user": "test"}}]}`, kubernetesURL, k.token),
		0o600))
	run(t, "openssl", "ecparam", "-name", "prime256v1", "-genkey", "-noout", "-out", k.dir+"/key")
	background(t, exec.Command("etcd", "--data-dir="+k.dir+"/etcd", "--log-level=error"))
	background(t, exec.Command("kube-apiserver", "--etcd-servers=http://127.0.0.1:2379", "--cert-dir="+k.dir,
		"--token-auth-file="+k.dir+"/tokens",
		"--watch-cache=false", "--bind-address=127.0.0.1", "--advertise-address="+operator,
		"--service-cluster-ip-range=10.96.0.0/24",
		"--service-account-issuer="+kubernetesURL, "--service-account-key-file="+k.dir+"/key",
		"--service-account-signing-key-file="+k.dir+"/key"))
	eventually(t, "the API server is ready", func() bool {
		ready, _ := request(http.MethodGet, kubernetesURL+"/readyz", k.token, "")
		namespace, _ := request(http.MethodGet, kubernetesURL+coreAPI, k.token, "")
		return ready == http.StatusOK && namespace == http.StatusOK
	})
	background(t, exec.Command("kube-controller-manager", "--kubeconfig="+k.dir+"/config",
		"--leader-elect=false", "--secure-port=0",
		"--controllers=statefulset,job,serviceaccount,garbagecollector"))
	return k
}

// helm returns a command that runs helm against the API server.
func (k *kubernetes) helm(args ...string) *exec.Cmd {
	command := exec.Command("helm", args...)
	command.Env = []string{"HOME=" + k.dir, "KUBECONFIG=" + k.dir + "/config"}
	return command
}

// call sends a request that must succeed, and returns the response.
func (k *kubernetes) call(t *testing.T, method, path, body string) []byte {
	t.Helper()
	status, response := request(method, kubernetesURL+path, k.token, body)
	if status/100 != 2 {
		t.Fatalf("%s %s: status %d: %s", method, path, status, response)
	}
	return response
}

func (k *kubernetes) get(t *testing.T, path string, into any) {
	t.Helper()
	must(t, json.Unmarshal(k.call(t, http.MethodGet, path, ""), into))
}

// data returns the contents of a ConfigMap.
func (k *kubernetes) data(t *testing.T, name string) map[string]string {
	t.Helper()
	var config struct{ Data map[string]string }
	k.get(t, coreAPI+"configmaps/"+name, &config)
	return config.Data
}

// secret returns the contents of a Secret.
func (k *kubernetes) secret(t *testing.T, name string) map[string][]byte {
	t.Helper()
	var secret struct{ Data map[string][]byte }
	k.get(t, coreAPI+"secrets/"+name, &secret)
	return secret.Data
}

// pods returns the pods of a release, sorted by name.
func (k *kubernetes) pods(t *testing.T, release string) []pod {
	t.Helper()
	var list struct{ Items []pod }
	k.get(t, coreAPI+"pods?labelSelector=app.kubernetes.io/instance="+release, &list)
	return list.Items
}
