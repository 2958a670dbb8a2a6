package soak

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"

	"hawser/sim/testbed"
)

// NATSTLS gives the nodes of the first region certificates and sets nats.tls to required, as "hawser cluster init"
// does. The backends of registered tenants then log in to NATS with their own passwords.
const NATSTLS Feature = "nats-tls"

// drawNATSTLS has its own random numbers, so that it does not affect the other choices of a seed. The proxies
// cannot identify the nodes in encrypted traffic.
func (c Config) drawNATSTLS() {
	if !c.has(ExternalNATS) && !c.has(Proxies) && rand.New(rand.NewPCG(c.Combination.Seed, 19)).IntN(2) == 0 {
		c.Combination.Features = append(c.Combination.Features, NATSTLS)
	}
}

// runProgram runs a hawser command and returns its output.
func (r *run) runProgram(ctx context.Context, args ...string) ([]byte, error) {
	command := exec.CommandContext(ctx, r.config.Program, args...)
	command.Env = testbed.Environ()
	output, err := command.CombinedOutput()
	if err != nil {
		return nil, fmt.Errorf("hawser %s %s: %w\n%s", args[0], args[1], err, output)
	}
	return output, nil
}

func (r *run) pkiPath(name string) string { return filepath.Join(r.dir, "pki", name) }

// createCA returns the configuration with which backends connect to NATS.
func (r *run) createCA(ctx context.Context) (*tls.Config, error) {
	if _, err := r.runProgram(ctx, "cert", "ca", r.pkiPath("")); err != nil {
		return nil, err
	}
	ca, err := os.ReadFile(r.pkiPath("ca.crt"))
	roots := x509.NewCertPool()
	roots.AppendCertsFromPEM(ca)
	return &tls.Config{RootCAs: roots, ServerName: "127.0.0.1", MinVersion: tls.VersionTLS13}, err
}

// certify creates a node's certificate and adds it to the node's settings.
func (r *run) certify(ctx context.Context, n *testbed.Node) error {
	n.Settings["nats.tls"] = "required"
	n.Settings["cluster.tls_ca_file"] = r.pkiPath("ca.crt")
	n.Settings["cluster.tls_cert_file"] = r.pkiPath(n.ID + ".crt")
	n.Settings["cluster.tls_key_file"] = r.pkiPath(n.ID + ".key")
	_, err := r.runProgram(ctx, "cert", "node", r.pkiPath(""), n.ID, "--host", "127.0.0.1")
	return err
}
