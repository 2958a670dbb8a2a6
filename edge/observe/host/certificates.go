package host

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"hawser/edge/node/config"
	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

const (
	// certificatesEvery is how often the files are read: new ones count a second
	// after they are there, and the metric soon after.
	certificatesEvery = 10 * time.Second
	// renewBefore is how long before its end a certificate is warned of. One that
	// is made for less than four months is so in the last quarter of its life, as
	// programs that renew them by themselves do so at a third.
	renewBefore = 30 * 24 * time.Hour
	// remindEvery is the time between two warnings.
	remindEvery = 24 * time.Hour
)

// Certificates are the files of certificates that the configuration names, with
// their ends. Run owns the files.
type Certificates struct {
	files []*certificateFile
	// now is what troubles and the metric read: they come from other goroutines
	// than look.
	now atomic.Pointer[[]validity]
}

// certificateFile is one of them. Its fields below are owned by look.
type certificateFile struct {
	setting, path string
	trusted       bool // a list of authorities, of which others may take over from one that ends

	good   validity
	told   time.Time // the last warning
	ending *conditions.Condition
}

// validity is until when a file is of use.
type validity struct {
	setting   string
	from, end time.Time
}

// NewCertificates names each file once, by the first setting that has it, and reads
// them.
func NewCertificates(c config.Config, log *conditions.Log) *Certificates {
	all, seen := new(Certificates), map[string]bool{"": true}
	for _, f := range []certificateFile{
		{setting: "cluster.tls_cert_file", path: c.Cluster.TLSCertFile},
		{setting: "cluster.tls_ca_file", path: c.Cluster.TLSCAFile, trusted: true},
		{setting: "admin.tls_cert_file", path: c.Admin.TLSCertFile},
		{setting: "admin.tls_client_ca_file", path: c.Admin.TLSClientCAFile, trusted: true},
		{setting: "edge.tls_cert_file", path: c.Edge.TLSCertFile},
		{setting: "nats.tls_cert_file", path: c.NATS.TLSCertFile},
		{setting: "applications.tls_cert_file", path: c.Applications.TLSCertFile},
		{setting: "nats.tls_ca_file", path: c.NATS.TLSCAFile, trusted: true},
	} {
		if seen[f.path] {
			continue
		}
		seen[f.path] = true
		f.ending = log.New(conditions.Kind{Began: "a certificate has to be replaced: put new files in its place, no restart is needed",
			Over: "the certificate was replaced"}, "node", c.Node.ID, "setting", f.setting, "file", f.path)
		all.files = append(all.files, &f)
	}
	all.look(time.Now())
	return all
}

// Run looks at the files until ctx ends.
func (c *Certificates) Run(ctx context.Context) {
	if len(c.files) == 0 {
		return
	}
	for now := range ticks.Each(ctx, certificatesEvery) {
		c.look(now)
	}
}

// look reads the files, and warns of those that end, once a day.
func (c *Certificates) look(now time.Time) {
	all := make([]validity, 0, len(c.files))
	for _, f := range c.files {
		if good, err := f.read(); err == nil {
			f.good = good // else the old one stays in use, and its reader says so
		}
		if f.good.end.IsZero() {
			continue
		}
		all = append(all, f.good)
		if !f.good.endsSoon(now) {
			f.told = time.Time{}
			f.ending.Report(nil)
		} else if now.Sub(f.told) >= remindEvery {
			f.told = now
			f.ending.Report(fmt.Errorf("it %s", f.good.text(now)))
		}
	}
	c.now.Store(&all)
}

// read is until when the file is of use: a chain until its first certificate
// ends, a list of authorities until the last one does.
func (f *certificateFile) read() (validity, error) {
	v := validity{setting: f.setting}
	text, err := textfile.Read(f.path)
	if err != nil {
		return v, err
	}
	for block, rest := pem.Decode([]byte(text)); block != nil; block, rest = pem.Decode(rest) {
		if block.Type != "CERTIFICATE" {
			continue
		}
		one, err := x509.ParseCertificate(block.Bytes)
		if err != nil {
			return v, err
		}
		if v.end.IsZero() || one.NotAfter.After(v.end) == f.trusted {
			v.from, v.end = one.NotBefore, one.NotAfter
		}
	}
	if v.end.IsZero() {
		return v, fmt.Errorf("%s has no certificate", f.path)
	}
	return v, nil
}

func (v validity) endsSoon(now time.Time) bool {
	return v.end.Sub(now) < min(renewBefore, v.end.Sub(v.from)/4)
}

// text is "ends in 12 days, on 2027-01-01", or "ended on 2027-01-01".
func (v validity) text(now time.Time) string {
	on := v.end.UTC().Format("2006-01-02 15:04 MST")
	switch left := v.end.Sub(now); {
	case left <= 0:
		return "ended on " + on
	case left < 48*time.Hour:
		return fmt.Sprintf("ends in %v, on %s", textfile.Duration(left.Round(time.Minute)), on)
	default:
		return fmt.Sprintf("ends in %d days, on %s", left/(24*time.Hour), on)
	}
}

// Troubles returns the certificates that have to be replaced.
func (c *Certificates) Troubles(now time.Time) (all []*clusterv1.Trouble) {
	for _, v := range *c.now.Load() {
		if v.endsSoon(now) {
			all = append(all, &clusterv1.Trouble{What: fmt.Sprintf("the certificate of %s %s", v.setting, v.text(now)), Runbook: "certificates"})
		}
	}
	return all
}

var certificateEnd = prometheus.NewDesc("hawser_node_certificate_expiry_timestamp_seconds",
	"When a certificate of this node ends, in seconds since 1970, by the setting that names its file.", []string{"setting"}, nil)

var _ prometheus.Collector = (*Certificates)(nil)

// Describe implements prometheus.Collector.
func (c *Certificates) Describe(ch chan<- *prometheus.Desc) { ch <- certificateEnd }

// Collect implements prometheus.Collector.
func (c *Certificates) Collect(ch chan<- prometheus.Metric) {
	for _, v := range *c.now.Load() {
		ch <- prometheus.MustNewConstMetric(certificateEnd, prometheus.GaugeValue, float64(v.end.Unix()), v.setting)
	}
}
