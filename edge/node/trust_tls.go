package node

import (
	"crypto/tls"
	"fmt"
	"log/slog"
	"os"
	"sync"
	"time"

	"hawser/proto/textfile"
)

// newTLS serves a certificate that may be replaced on disk while the node
// runs: the files are looked at again at most once a second.
func newTLS(section, certFile, keyFile string, log *slog.Logger) (*tls.Config, error) {
	c := &certificate{section: section, certFile: certFile, keyFile: keyFile, log: log}
	if _, err := c.get(nil); err != nil {
		return nil, err
	}
	return &tls.Config{MinVersion: tls.VersionTLS12, GetCertificate: c.get, NextProtos: []string{"http/1.1"}}, nil
}

type certificate struct {
	section           string // of the configuration, for errors
	certFile, keyFile string
	log               *slog.Logger

	mu      sync.Mutex
	looked  time.Time        // guarded by mu
	written time.Time        // guarded by mu; modification time of certFile
	loaded  *tls.Certificate // guarded by mu
	failure string           // guarded by mu; of the last look, so that each is logged once
}

func (c *certificate) get(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.loaded != nil && time.Since(c.looked) < time.Second {
		return c.loaded, nil
	}
	c.looked = time.Now()
	info, err := os.Stat(c.certFile)
	if err == nil && c.loaded != nil && info.ModTime().Equal(c.written) {
		return c.loaded, nil
	}
	var pair tls.Certificate
	if err == nil {
		pair, err = textfile.KeyPair(c.certFile, c.keyFile)
	}
	if err != nil {
		if c.loaded != nil {
			c.keepOld(err) // half a replacement: the old one still works
			return c.loaded, nil
		}
		return nil, fmt.Errorf("%s.tls_cert_file: %w", c.section, err)
	}
	c.loaded, c.written, c.failure = &pair, info.ModTime(), ""
	return c.loaded, nil
}

// keepOld logs why the files are not taken. mu is held.
func (c *certificate) keepOld(err error) {
	if c.failure == err.Error() {
		return
	}
	c.failure = err.Error()
	c.log.Warn("new certificate cannot be read, and the old one stays in use: replace both files", "section", c.section,
		"cert", c.certFile, "key", c.keyFile, "err", err)
}
