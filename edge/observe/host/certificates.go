package host

import (
	"context"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	clusterv1 "hawser/proto/cluster/v1"
	"hawser/proto/support/conditions"
	"hawser/proto/support/ticks"
	"hawser/proto/textfile"
)

const (
	// certificateCheckInterval is how often the certificate files are read. Listeners pick
	// up a new certificate within a second, but the expiry metric can lag by up to this
	// interval.
	certificateCheckInterval = 10 * time.Second
	// renewBefore is how long before expiry the warnings start. If a certificate is valid
	// for less than four months, the warnings start in the last quarter of its lifetime
	// instead. Automatic renewal usually happens earlier, when a third of the lifetime is
	// left.
	renewBefore = 30 * 24 * time.Hour
	// reminderInterval is the time between repeated warnings.
	reminderInterval = 24 * time.Hour
)

// Certificates monitors the expiry dates of the configured certificate files. After
// construction, only Run reads the files.
type Certificates struct {
	files []*certificateState
	// latest holds the result of the last check. Troubles and Collect read it from other
	// goroutines.
	latest atomic.Pointer[[]validity]
}

// CertificateFile identifies a PEM file to monitor.
type CertificateFile struct {
	Setting string // configuration key, such as edge.tls_cert_file
	Path    string
	IsCA    bool // true for a CA bundle, which stays usable until its last certificate expires
	// KeyPath is the key file if a port presents the certificate to clients. The pair is then checked
	// for mistakes.
	KeyPath string
}

// certificateState is the state of one monitored file. Only Certificates.check modifies it.
type certificateState struct {
	CertificateFile

	served   *textfile.ServerPair // the pair that the port is expected to present; nil without KeyPath
	validity validity
	warnedAt time.Time // time of the last warning about this certificate's expiry
	expiring *conditions.Condition
}

// validity holds the validity period of a certificate file.
type validity struct {
	setting   string
	from, end time.Time
	mistake   error // why the file cannot be loaded, or why clients would reject it
}

// NewCertificates reads the given files and returns a monitor for them. Entries with an
// empty path are ignored. If several settings use the same file, the file is reported under
// the first setting.
func NewCertificates(node string, files []CertificateFile, log *conditions.Log) *Certificates {
	all, seen := new(Certificates), map[string]bool{"": true}
	for _, file := range files {
		f := certificateState{CertificateFile: file}
		if seen[f.Path] {
			continue
		}
		seen[f.Path] = true
		f.expiring = log.New(conditions.Kind{Began: "a certificate has expired or will expire soon; replace its files (no restart is needed)",
			Over: "the certificate was replaced"}, "node", node, "setting", f.Setting, "file", f.Path)
		all.files = append(all.files, &f)
	}
	all.check(time.Now())
	return all
}

// Run checks the files periodically until ctx is done.
func (c *Certificates) Run(ctx context.Context) {
	if len(c.files) == 0 {
		return
	}
	for now := range ticks.Each(ctx, certificateCheckInterval) {
		c.check(now)
	}
}

// check reads the files and logs a warning once a day for each certificate that is about to
// expire.
func (c *Certificates) check(now time.Time) {
	all := make([]validity, 0, len(c.files))
	for _, f := range c.files {
		isServed, mistake := f.checkPair(now)
		if good, err := f.read(); err == nil && isServed {
			f.validity = good // update the dates only after a successful read, because otherwise the old certificate is still in use
		}
		if f.validity.end.IsZero() {
			continue
		}
		f.validity.mistake = mistake
		all = append(all, f.validity)
		if !f.validity.expiresSoon(now) {
			f.warnedAt = time.Time{}
			f.expiring.Report(nil)
		} else if now.Sub(f.warnedAt) >= reminderInterval {
			f.warnedAt = now
			f.expiring.Report(fmt.Errorf("the certificate %s", f.validity.describe(now)))
		}
	}
	c.latest.Store(&all)
}

// checkPair reports whether the port accepts the files, and returns their mistake, if any.
func (f *certificateState) checkPair(now time.Time) (isServed bool, mistake error) {
	if f.KeyPath == "" {
		return true, nil
	}
	pair, err := textfile.ReadServerPair(f.Path, f.KeyPath)
	if err != nil {
		return false, err
	}
	if !pair.CanReplace(f.served, now) {
		return false, pair.Check(now)
	}
	f.served = pair
	if now.After(pair.Leaf.NotAfter) {
		return true, nil // the expiry has its own finding
	}
	return true, pair.Check(now)
}

// read returns the validity period of the file. A chain expires as soon as any of its
// certificates expires. A CA bundle expires only when all of its certificates have expired.
func (f *certificateState) read() (validity, error) {
	v := validity{setting: f.Setting}
	text, err := textfile.Read(f.Path)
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
		if v.end.IsZero() || one.NotAfter.After(v.end) == f.IsCA {
			v.from, v.end = one.NotBefore, one.NotAfter
		}
	}
	if v.end.IsZero() {
		return v, fmt.Errorf("%s does not contain a certificate", textfile.Name(f.Path))
	}
	return v, nil
}

func (v validity) expiresSoon(now time.Time) bool {
	return v.end.Sub(now) < min(renewBefore, v.end.Sub(v.from)/4)
}

// describe returns a phrase such as "expires in 12 days, on 2027-01-01 00:00 UTC" or
// "expired on 2027-01-01 00:00 UTC".
func (v validity) describe(now time.Time) string {
	on := v.end.UTC().Format("2006-01-02 15:04 MST")
	switch left := v.end.Sub(now); {
	case left <= 0:
		return "expired on " + on
	case left < 48*time.Hour:
		return fmt.Sprintf("expires in %v, on %s", textfile.Duration(left.Round(time.Minute)), on)
	default:
		return fmt.Sprintf("expires in %d days, on %s", left/(24*time.Hour), on)
	}
}

// Troubles returns the certificates that are unusable, have expired or are about to expire.
func (c *Certificates) Troubles(now time.Time) (all []*clusterv1.Trouble) {
	for _, v := range *c.latest.Load() {
		if v.mistake != nil {
			all = append(all, &clusterv1.Trouble{What: fmt.Sprintf("the certificate in %s is unusable: %v", v.setting, v.mistake), Runbook: "certificates"})
		}
		if v.expiresSoon(now) {
			all = append(all, &clusterv1.Trouble{What: fmt.Sprintf("the certificate in %s %s", v.setting, v.describe(now)), Runbook: "certificates"})
		}
	}
	return all
}

var certificateExpiry = prometheus.NewDesc("hawser_node_certificate_expiry_timestamp_seconds",
	"Expiry time of each of this node's certificates, as a Unix timestamp. The label is the setting that names the certificate file.", []string{"setting"}, nil)

var certificateExpiresSoon = prometheus.NewDesc("hawser_node_certificate_expires_soon",
	"1 if a certificate has less than 30 days and less than a quarter of its lifetime left, and 0 otherwise. "+
		"The label is the setting that names the certificate file.", []string{"setting"}, nil)

var _ prometheus.Collector = (*Certificates)(nil)

// Describe implements prometheus.Collector.
func (c *Certificates) Describe(ch chan<- *prometheus.Desc) {
	ch <- certificateExpiry
	ch <- certificateExpiresSoon
}

// Collect implements prometheus.Collector.
func (c *Certificates) Collect(ch chan<- prometheus.Metric) {
	for _, v := range *c.latest.Load() {
		ch <- prometheus.MustNewConstMetric(certificateExpiry, prometheus.GaugeValue, float64(v.end.Unix()), v.setting)
		soon := 0.0
		if v.expiresSoon(time.Now()) {
			soon = 1
		}
		ch <- prometheus.MustNewConstMetric(certificateExpiresSoon, prometheus.GaugeValue, soon, v.setting)
	}
}
