//go:build slow

package deploy

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// programs holds stubs for the commands that cluster-3vm.sh runs with SSH=1. The ssh and scp
// stubs log their arguments. The ssh stub also checks the shell syntax of the remote command.
var programs = map[string]string{
	"ssh": `echo "ssh $*" >>"$LOG"; shift 2; host=$1; shift; exec sh -nc "$*"`,
	"scp": `echo "scp $*" >>"$LOG"; for f in "$@"; do case $f in -*|BatchMode=yes|*:*) ;; *) test -r "$f" || exit 1;; esac; done`,
	"hawser": `case "$1 $2" in
"token keygen") echo secret >"$4" ;;
"token admin") printf '{\n  "token": "t0ken",\n  "config": "ops:admin:00"\n}\n' ;;
"cert ca") mkdir -p "$3"; touch "$3/ca.crt" "$3/ca.key" ;;
"cert node") touch "$3/$4.crt" "$3/$4.key" ;;
"node ls") printf 'node-%s    active  100     100 %%   33 %%  0         yes    a\n' 1 2 3 ;;
*) exit 1 ;;
esac`,
}

// TestVMsBySSH verifies that each VM receives its own certificate and node.env, and that the
// CA's private key is never copied.
func TestVMsBySSH(t *testing.T) {
	dir := t.TempDir()
	log := filepath.Join(dir, "log")
	for name, script := range programs {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+script+"\n"), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	up := exec.CommandContext(t.Context(), "./cluster-3vm.sh", "up")
	up.Env = append(os.Environ(), "PATH="+dir+":"+os.Getenv("PATH"), "LOG="+log, "DIR="+filepath.Join(dir, "vms"),
		"HAWSER=hawser", "SSH=1", "HOSTS=192.0.2.1 192.0.2.2 192.0.2.3", "SSH_USER=ops")
	if out, err := up.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	text := read(t, log)
	for _, want := range []string{
		"node-1.key", "node-2.env", "node-3.crt", "ops@192.0.2.3:", "hmac.secret", "resume.secret", "nats.secret",
		"90-hawser.conf", "/etc/needrestart/conf.d/hawser.conf", "hawser.service", "hawser-cluster.yml",
		"systemctl enable hawser", "ops@192.0.2.2 'sudo' 'systemctl' 'restart' 'hawser'",
	} {
		if !strings.Contains(text, want) {
			t.Errorf("no %s in what the VMs got:\n%s", want, text)
		}
	}
	if strings.Contains(text, "ca.key") || strings.Contains(text, "admin.token") {
		t.Errorf("a VM got what stays with the operator:\n%s", text)
	}
	environ := read(t, filepath.Join(dir, "vms", "node-2.env"))
	for _, want := range []string{
		"HAWSER_NODE_ID=node-2\n",
		"HAWSER_CLUSTER_ADVERTISE=192.0.2.2:8070\n",
		"HAWSER_CLUSTER_JOIN=https://192.0.2.1:8090,https://192.0.2.2:8090,https://192.0.2.3:8090\n",
		"HAWSER_ADMIN_TOKENS=ops:admin:00\n",
	} {
		if !strings.Contains(environ, want) {
			t.Errorf("node-2.env has no %q:\n%s", want, environ)
		}
	}
	_, err := loadCluster(t, read(t, clusterFile),
		strings.Split(
			strings.Replace(strings.TrimSpace(environ), "ops:admin:00", "ops:admin:"+strings.Repeat("0", 64), 1),
			"\n",
		))
	if err != nil {
		t.Errorf("node-2.env: %v", err)
	}
}
