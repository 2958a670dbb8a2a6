package certs

import (
	"context"
	"crypto/tls"
	"path/filepath"
	"time"

	"hawser/cluster/acme"
	"hawser/cluster/ring"
	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
)

const (
	pathACME = "/acme"     // route of the peer API for acme.Keeper.Exchange
	acmeFile = "acme.json" // in node.data_dir
)

// openACME makes c serve the cluster's ACME certificate and respond to challenges.
func (e *Edge) openACME(cfg config.Config, c *tls.Config) error {
	settings, err := cfg.ACMEClient()
	if err != nil {
		return err
	}
	deps := acme.Deps{
		Self:     e.env.Node,
		File:     filepath.Join(cfg.Node.DataDir, acmeFile),
		Secret:   cfg.Auth.ResumeSecret.Reveal(),
		IsPaused: e.env.IsCatchingUp,
		Leader:   e.deps.Leader.ID,
		Nodes:    e.runningNodes,
		Ready:    e.deps.Ready,
		Links:    e.deps.Links,
		Fallback: c.GetCertificate,
		Log:      e.env.Conditions,
		Call: func(ctx context.Context, node string, request []byte) ([]byte, error) {
			return e.deps.Member.CallPeer(ctx, node, pathACME, request)
		},
	}

	if e.acme, err = acme.New(settings, deps); err != nil {
		return err
	}
	e.deps.Member.HandleCalls(pathACME, e.acme.Exchange)
	c.GetCertificate, c.NextProtos = e.acme.GetCertificate, append(c.NextProtos, acme.Protocol)
	return nil
}

func (e *Edge) runningNodes() (ids []string) {
	for _, node := range e.deps.Member.View().State.GetNodes() {
		if ring.IsUp(node) {
			ids = append(ids, node.GetId())
		}
	}
	return ids
}

// Troubles implements component.TroubleReporter.
func (e *Edge) Troubles(time.Time) []*clusterv1.Trouble {
	problem := e.acme.Status().Problem
	if problem == nil {
		return nil
	}
	return []*clusterv1.Trouble{{What: "ACME certificate: " + problem.Error(), Runbook: "an-acme-order-fails"}}
}
