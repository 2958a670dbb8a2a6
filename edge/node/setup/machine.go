package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hawser/cluster/authority"
	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

// DefaultTimeout is the default for Machine.Timeout.
const DefaultTimeout = 2 * time.Minute

// Machine describes the machine to set up.
type Machine struct {
	// ConfigDir and DataDir are absolute paths.
	ConfigDir, DataDir string
	// Name is the node ID. The default is derived from the host name.
	Name string
	// Address is the IP address or host name at which other nodes reach this machine. By default,
	// it is detected.
	Address string
	// Settings holds additional entries for node.env, by configuration key.
	Settings map[string]string
	// Site is added to the hawser.yml that Init writes.
	Site Site
	// Owner is the account that runs the node, or nil for the current user.
	Owner *Account
	// Service starts the node. If it is nil, the operator starts the node later.
	Service Service
	// Program is the path of the hawser binary, and Version is its version.
	Program, Version string
	// Timeout limits the wait for the node to become ready.
	Timeout time.Duration
	// Progress receives a line for each step.
	Progress io.Writer
}

// Account identifies a user and the user's group.
type Account struct{ UID, GID int }

// Service runs the node in the background.
type Service interface {
	// Start starts the node, or restarts it if it is running.
	Start(ctx context.Context) error
	// Check returns an error, with the end of the node's log, if the node has exited.
	Check(ctx context.Context) error
	// Stop stops the node, waits until it has exited, and undoes any other effect of Start.
	Stop(ctx context.Context) error
}

// Result describes a node that has been set up.
type Result struct {
	Name       string `json:"node"`
	AdminURL   string `json:"admin_url"`
	ConfigFile string `json:"config_file"`
	CAFile     string `json:"ca_file"`
	// Running is false if the operator has to start the node.
	Running bool `json:"running"`
	// User is the account that must run the node. It is empty for the current user.
	User string `json:"user,omitempty"`
	// JoinToken and Expires are set by Init.
	JoinToken string    `json:"join_token,omitempty"`
	Expires   time.Time `json:"expires,omitzero"`
}

func (m *Machine) configFile() string { return filepath.Join(m.ConfigDir, "hawser.yml") }

func (m *Machine) report(format string, args ...any) { fmt.Fprintf(m.Progress, format+"\n", args...) }

// load returns the node's configuration as it is on disk.
func (m *Machine) load() (config.Config, error) {
	return config.Load(config.Sources{Base: config.Default(), File: m.configFile(), EnvFile: config.EnvFile(m.configFile())})
}

// preview returns the configuration with additional settings, without validating it or reading
// secrets.
func (m *Machine) preview(settings map[string]string) (config.Config, error) {
	return config.Load(config.Sources{Base: config.Default(), File: m.configFile(), EnvFile: config.EnvFile(m.configFile()), Flags: settings, Foreign: true})
}

// nodeName returns the name for a node whose configuration is c.
func (m *Machine) nodeName(c config.Config) string {
	c.Node.ID = cmp.Or(m.Name, m.Settings["node.id"], c.Node.ID)
	return c.Resolve().Node.ID
}

// checkName rejects a name for a new node that cannot be used in a certificate or a command.
func checkName(name string) error {
	if strings.HasPrefix(name, "-") {
		return fmt.Errorf("invalid node name %q: must not start with a hyphen, because commands would take the name for a flag", name)
	}
	c := config.Default()
	c.Auth.AllowAnonymous, c.Node.ID = true, name
	if err := c.Validate(); err != nil {
		return fmt.Errorf("invalid node name: %w", err)
	}
	return nil
}

// errAlreadySetUp explains that the machine is a node already.
func errAlreadySetUp(name, dataDir string) error {
	return fmt.Errorf("this machine is already set up as node %s; run hawser cluster status to see its cluster, or hawser token join to add another machine\n"+
		"%s", name, describeStartingOver(dataDir))
}

func describeStartingOver(dataDir string) string {
	return "to start over, remove the node from its cluster, stop it, and delete the contents of " + dataDir
}

// errHasData explains that a node cannot bring data from elsewhere into a cluster.
func errHasData(dataDir string) error {
	return fmt.Errorf("%s contains the data of node %s, and a new node can join a cluster only without data; move the directory away. "+
		"To keep its history, run hawser cluster init here instead, and join the other machines to this one", dataDir, membership.StoredID(dataDir))
}

// checkBlank returns an error if the machine has a configuration or a node's data.
func (m *Machine) checkBlank() error {
	if membership.StoredID(m.DataDir) != "" {
		return errHasData(m.DataDir)
	}
	for _, path := range []string{m.configFile(), config.EnvFile(m.configFile())} {
		if exists(path) {
			return fmt.Errorf("%s already exists, but a joining machine receives its configuration from the cluster; move the file away", path)
		}
	}
	return nil
}

func exists(path string) bool {
	_, err := os.Lstat(path)
	return !errors.Is(err, fs.ErrNotExist)
}

const envFileHeader = "# The settings of this machine. They override hawser.yml.\n"

// writeEnvFile adds settings to node.env, and removes their earlier values.
func (m *Machine) writeEnvFile(j *journal, settings map[string]string) error {
	text, err := m.readEnvFile()
	if err != nil {
		return err
	}
	text = config.RemoveFromEnvFile(text, slices.Collect(maps.Keys(settings)))
	if text != "" && !strings.HasSuffix(text, "\n") {
		text += "\n"
	}
	if !strings.Contains(text, envFileHeader) {
		text += envFileHeader
	}
	return j.replaceConfig(config.EnvFile(m.configFile()), []byte(text+config.FormatEnvFile(settings)))
}

// install writes node.env, the certificate authority and the node's certificate. It returns the
// validated configuration.
func (m *Machine) install(j *journal, settings map[string]string, ca peer.Pair) (config.Config, error) {
	maps.Copy(settings, m.Settings)
	for _, key := range config.Keys(config.Default()) {
		if key.IsStored() && m.Settings[key.Path] != "" {
			m.report("Note: %s is written to node.env. To change it later, remove it there, because node.env overrides hawser.yml.", key.Path)
		}
	}
	if err := m.writeEnvFile(j, settings); err != nil {
		return config.Config{}, err
	}
	if info, err := os.Stat(m.ConfigDir); err == nil && info.Mode().Perm()&0o001 == 0 {
		// The directory may belong to root's group, for example if systemd has created it.
		if err := j.shareWithOwner(m.ConfigDir+"/.", info.Mode().Perm()|0o050); err != nil {
			return config.Config{}, err
		}
	}
	c, err := m.load()
	if err != nil {
		return c, fmt.Errorf("the configuration is not valid on this machine:\n%w", err)
	}
	if err := m.installCertificates(j, c, ca); err != nil {
		return c, err
	}
	if err := c.CheckFiles(); err != nil {
		return c, fmt.Errorf("the configuration refers to a file that this machine cannot use: %w", err)
	}
	return c, nil
}

// installCertificates writes the CA, and issues a new certificate for the node. The directory may
// already contain the same CA.
func (m *Machine) installCertificates(j *journal, c config.Config, ca peer.Pair) error {
	dir := authority.Dir(c.Cluster.TLSDir)
	_, savedPin, found, err := loadSavedAuthority(dir)
	if err != nil {
		return err
	}
	parsed, err := peer.ParseCA(ca)
	if err != nil {
		return err
	}
	if found && savedPin != authority.PinOf(parsed.Certificate()) {
		return fmt.Errorf("%s contains the certificate authority of another cluster; move the directory away", dir)
	}
	if err := j.makeDataDir(string(dir)); err != nil {
		return err
	}
	files := []string{dir.CACert(), dir.CAKey(), dir.NodeCert(), dir.NodeKey()}
	for _, path := range files {
		if err := j.trackFile(path); err != nil {
			return err
		}
	}
	// An earlier certificate may belong to another node, which Renew would reject.
	if err := errors.Join(textfile.Replace(dir.CACert(), ca.Cert), textfile.Replace(dir.CAKey(), ca.Key), textfile.Replace(dir.NodeCert(), nil)); err != nil {
		return err
	}
	_, err = dir.Renew(c.CertificateSubject(), time.Now())
	for _, path := range append(files, string(dir)) {
		if m.Owner != nil && exists(path) {
			err = errors.Join(err, os.Lchown(path, m.Owner.UID, m.Owner.GID))
		}
	}
	return err
}

func (m *Machine) result(c config.Config) *Result {
	r := &Result{Name: c.Node.ID, AdminURL: c.AdminURL(c.Admin.Listen), ConfigFile: m.configFile(), CAFile: c.Cluster.TLSCAFile, Running: m.Service != nil}
	if m.Owner != nil {
		r.User = unitUser
	}
	return r
}
