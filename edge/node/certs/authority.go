package certs

import (
	"context"
	"encoding/base64"
	"errors"
	"maps"
	"slices"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
	"hawser/edge/observe/host"
	clusterv1 "hawser/proto/cluster/v1"
)

// Authority renews the node's certificate in cluster.tls_dir, and enrolls the machines that join.
// It does nothing if that key is not set.
type Authority struct {
	keeper     *authority.Keeper // nil unless cluster.tls_dir is set
	enrollment enrollment
}

var (
	_ component.Runner          = (*Authority)(nil)
	_ component.TroubleReporter = (*Authority)(nil)
	_ component.AdminExtender   = (*Authority)(nil)
)

// OpenAuthority renews the certificate if necessary. It must run before any component reads that
// certificate. The sources are nil if the node cannot pass its configuration on.
func OpenAuthority(env component.Env, sources *config.Sources) *Authority {
	cfg := env.Config()
	a := &Authority{enrollment: enrollment{authority.Dir(cfg.Cluster.TLSDir), sources}}
	status := func() authority.Status { return authority.Status{} }
	if cfg.Cluster.TLSDir != "" {
		a.keeper = authority.NewKeeper(a.enrollment.dir, cfg.CertificateSubject(), env.Conditions)
		status = a.keeper.Status
	}
	env.Registry.MustRegister(host.Renewals(status))
	return a
}

// Run implements component.Runner.
func (a *Authority) Run(ctx context.Context) {
	if a.keeper != nil {
		a.keeper.Run(ctx)
	}
}

// ExtendAdmin implements component.AdminExtender.
func (a *Authority) ExtendAdmin(d *admin.Deps) {
	if a.keeper != nil {
		d.Enrollment = a.enrollment
	}
}

// Troubles reports a problem if the node cannot renew its certificate.
func (a *Authority) Troubles(time.Time) []*clusterv1.Trouble {
	if a.keeper == nil {
		return nil
	}
	if err := a.keeper.Status().Err; err != nil {
		return []*clusterv1.Trouble{{What: "the node cannot renew its certificate: " + err.Error(), Runbook: "certificate-renewal-fails"}}
	}
	return nil
}

// enrollment implements admin.Enrollment. It reads the files for each request, because an
// operator can replace them.
type enrollment struct {
	dir     authority.Dir
	sources *config.Sources // may be nil
}

// Pin implements admin.Enrollment.
func (e enrollment) Pin() (authority.Pin, error) {
	ca, _, err := e.dir.Load()
	if err != nil {
		return authority.Pin{}, err
	}
	return authority.PinOf(ca.Certificate()), nil
}

// Export implements admin.Enrollment.
func (e enrollment) Export() (*api.Enrollment, error) {
	if e.sources == nil {
		return nil, errors.New("the node was not started with hawser serve")
	}
	_, ca, err := e.dir.Load()
	if err != nil {
		return nil, err
	}
	shared, err := config.Share(*e.sources)
	if err != nil {
		return nil, err
	}
	out := &api.Enrollment{CACert: string(ca.Cert), CAKey: string(ca.Key), Config: shared.File, Settings: shared.Settings, Files: []api.EnrollmentFile{}}
	for _, path := range slices.Sorted(maps.Keys(shared.Files)) {
		out.Files = append(out.Files, api.EnrollmentFile{Path: path, Base64: base64.StdEncoding.EncodeToString(shared.Files[path])})
	}
	return out, nil
}
