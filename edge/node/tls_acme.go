package node

import (
	"context"
	"crypto/tls"
	"path/filepath"

	"hawser/cluster/acme"
	"hawser/cluster/ring"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	pathACME = "/acme"     // route of the peer API for acme.Keeper.Exchange
	acmeFile = "acme.json" // in node.data_dir
)

// newEdgeTLS returns the TLS configuration of the client port. If both ACME and a certificate
// file are configured, the file is used until the CA has issued a certificate.
func (n *Node) newEdgeTLS(cfg config.Config) (c *tls.Config, err error) {
	c = &tls.Config{MinVersion: tls.VersionTLS12}
	if cfg.Edge.TLSCertFile != "" {
		if c, err = newTLS("edge", cfg.Edge.TLSCertFile, cfg.Edge.TLSKeyFile, n.log); err != nil {
			return nil, err
		}
	}
	c.NextProtos = []string{"http/1.1"}
	if cfg.Edge.HTTP2 == "on" {
		c.NextProtos = []string{"h2", "http/1.1"}
	}
	if cfg.ACME.Enabled() {
		err = n.openACME(cfg, c)
	}
	return c, err
}

// openACME makes c serve the cluster's ACME certificate and respond to challenges.
func (n *Node) openACME(cfg config.Config, c *tls.Config) error {
	settings, err := cfg.ACMEClient()
	if err != nil {
		return err
	}
	deps := acme.Deps{Self: n.member.Self, File: filepath.Join(cfg.Node.DataDir, acmeFile), Secret: cfg.Auth.ResumeSecret.Reveal(),
		Leader: n.leader.ID, Nodes: n.runningNodes, Ready: n.Ready, Fallback: c.GetCertificate, Log: n.conditions,
		Call: func(ctx context.Context, node string, request []byte) ([]byte, error) {
			return n.member.CallPeer(ctx, node, pathACME, request)
		}}
	if n.regions != nil {
		deps.Links = n.regions
	}
	if n.acme, err = acme.New(settings, deps); err != nil {
		return err
	}
	n.member.HandleCalls(pathACME, n.acme.Exchange)
	c.GetCertificate, c.NextProtos = n.acme.GetCertificate, append(c.NextProtos, acme.Protocol)
	return nil
}

func (n *Node) runningNodes() (ids []string) {
	for _, node := range n.member.View().State.GetNodes() {
		if ring.IsUp(node) {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}

// startACME starts the renewal loop and the listener for HTTP-01 challenges, if they are
// configured.
func (n *Node) startACME(ctx context.Context, l listeners) {
	if n.acme != nil {
		n.loops.Go(func() { n.acme.Run(ctx) })
	}
	if l.challenges != nil {
		n.loops.Go(func() { n.acme.ServeChallenges(ctx, l.challenges) })
	}
}

func (n *Node) reloadACME(cfg config.Config) error {
	if n.acme == nil {
		return nil
	}
	settings, err := cfg.ACMEClient()
	if err == nil {
		n.acme.SetConfig(settings)
	}
	return err
}

func (n *Node) acmeTroubles() []*clusterv1.Trouble {
	problem := n.acme.Status().Problem
	if problem == nil {
		return nil
	}
	return []*clusterv1.Trouble{{What: "ACME certificate: " + problem.Error(), Runbook: "an-acme-order-fails"}}
}
