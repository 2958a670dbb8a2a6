package setup

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"hawser/edge/node/config"
)

// Site describes how clients reach a new cluster. All fields are optional.
type Site struct {
	// Origins is the value of edge.origins.
	Origins []string
	// CertFile and KeyFile hold the certificate chain and the key for the client port.
	CertFile, KeyFile string
}

func (s Site) isSet() bool { return len(s.Origins) > 0 || s.CertFile != "" }

// addTo copies the certificate to the configuration directory, and returns the template with the site's settings.
func (s Site) addTo(j *journal, template string) (string, error) {
	const entry = "origins: [loopback]\n"
	entries := entry
	if len(s.Origins) > 0 {
		list, _ := json.Marshal(s.Origins) // strings cannot fail
		entries = fmt.Sprintf("origins: %s\n", list)
	}
	for _, f := range []struct{ key, from, to string }{{"tls_cert_file", s.CertFile, "public.crt"}, {"tls_key_file", s.KeyFile, "public.key"}} {
		if f.from == "" {
			continue
		}
		text, err := os.ReadFile(f.from)
		if err == nil {
			err = j.copyConfig("secrets/"+f.to, f.from, text)
		}
		if err != nil {
			return "", err
		}
		entries += fmt.Sprintf("  %s: secrets/%s\n", f.key, f.to)
	}
	return strings.Replace(template, entry, entries, 1), nil
}

// reportCertificate tells the operator that renewing the original certificate has no effect, and
// warns if clients would reject the certificate.
func (m *Machine) reportCertificate() {
	if m.Site.CertFile != "" {
		stem := filepath.Join(m.ConfigDir, "secrets", "public")
		m.report("Copied the certificate and its key. When you renew them, replace %s.crt and %s.key on every node.", stem, stem)
		given := config.ServerCertificate{Setting: "--cert", CertFile: m.Site.CertFile, KeyFile: m.Site.KeyFile}
		for _, warning := range given.Warnings() {
			m.report("Warning: %s.", warning)
		}
	}
}
