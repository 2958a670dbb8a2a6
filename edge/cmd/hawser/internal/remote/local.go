package remote

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"

	"hawser/edge/cmd/hawser/internal/command"
	"hawser/edge/node/config"
	"hawser/edge/node/setup"
)

// ForLocal returns an Access that uses the given node, regardless of flags and variables.
func ForLocal(l *setup.Local) *Access {
	return &Access{Timeout: defaultTimeout, findLocal: func() (*setup.Local, error) { return l, nil }}
}

// newLocalFinder returns a function that looks for the node on this machine once.
func newLocalFinder(environ []string) func() (*setup.Local, error) {
	return sync.OnceValues(func() (*setup.Local, error) {
		file := cmp.Or(command.Getenv(environ, config.FileEnv), config.SystemFile)
		l, err := setup.FindLocal(file)
		if err == nil || errors.Is(err, fs.ErrPermission) {
			return l, err
		}
		if configured := readConfiguredNode(file, environ); configured != nil {
			return configured, nil
		}
		return nil, err
	})
}

// readConfiguredNode returns the admin address of a node that was configured by hand, without a
// token. It returns nil if the configuration does not specify a usable address other than DefaultAdmin.
func readConfiguredNode(file string, environ []string) *setup.Local {
	if _, err := os.Stat(file); err != nil {
		file = "" // a container can be configured with variables alone
	}
	// A mistake elsewhere in the configuration must not lock the operator out of a running node.
	c, _ := config.Load(config.Sources{
		Base:    config.Default(),
		File:    file,
		EnvFile: config.EnvFile(file),
		Environ: environ,
		Foreign: true,
	})
	url, err := c.Admin.LocalURL(c.Admin.Listen)
	if err != nil || url == DefaultAdmin {
		return nil
	}
	l := &setup.Local{AdminURL: url}
	if c.Admin.TLSCertFile != "" && c.Admin.TLSCertFile == c.Cluster.TLSCertFile {
		l.CAFile = c.Cluster.TLSCAFile
	}
	return l
}

// DefaultAddresses returns the admin URLs that a command without --admin uses in the given environment.
func DefaultAddresses(environ []string) []string {
	return (&Access{environ: environ, findLocal: newLocalFinder(environ)}).Addresses()
}

// local returns the node that is configured on this machine. The result is empty if there is none.
// It is also empty if the user has specified an address, because the local token must not be sent
// to other servers.
func (r *Access) local() setup.Local {
	if len(r.givenAddresses()) == 0 {
		if l, err := r.findLocal(); err == nil {
			return *l
		}
	}
	return setup.Local{}
}

// explainLocalFailure returns advice if the command could not reach the node on this machine, and
// nil if it did not try to.
func (r *Access) explainLocalFailure() error {
	if len(r.givenAddresses()) > 0 {
		return nil
	}
	l, err := r.findLocal()
	switch {
	case err == nil:
		return fmt.Errorf("cannot connect to this machine's node at %s; check that it is running, or run the command on another node", l.AdminURL)
	case errors.Is(err, fs.ErrPermission):
		return ExplainLocal(err)
	}
	return nil
}

// ExplainLocal adds advice to an error from setup.FindLocal.
func ExplainLocal(err error) error {
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("cannot read the credentials of this machine's node; run the command as root, or specify a node with --admin or %s", config.AdminEnv)
	}
	return err
}
