package setup

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"os"
	"path/filepath"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/edge/node/config"
	"hawser/edge/node/resumesecret"
)

// unfinishedFile is in the configuration directory from the moment that Init has written the files
// until it has created the join token.
const unfinishedFile = ".setup-unfinished"

// Init makes the machine the first node of a cluster, and creates the given join token. If the
// machine has a configuration file or the data of a single node, Init keeps both. It also keeps
// saved secrets and a saved CA. If an earlier Init was killed after it had started the node, Init
// finishes that setup.
//
// The token is stored by the node. If there is no Service, Init therefore runs the node briefly.
func Init(ctx context.Context, m *Machine, token api.CreateToken) (*Result, error) {
	if err := checkAddress(m.Address); err != nil {
		return nil, err
	}
	j, err := m.openJournal()
	if err != nil {
		return nil, err
	}
	defer j.close()
	c, resumes := m.findUnfinished()
	hasData := resumes
	if resumes {
		m.report("Finishing the setup of node %s, which was interrupted. The node keeps the settings of that attempt.", c.Node.ID)
	} else {
		c, hasData, err = m.prepareFirstNode(j)
	}
	if err == nil && !resumes {
		err = m.checkExternalNATS(ctx, c)
	}
	if err == nil {
		err = cmp.Or(context.Cause(ctx), j.commit())
	}
	if err != nil {
		return nil, j.abandon(err)
	}
	service := m.Service
	if service == nil {
		service = &child{program: m.Program, configFile: m.configFile(), owner: m.Owner}
	}
	isRunning := resumes && m.isReady(ctx, c)
	created, err := m.startFirstNode(ctx, service, c, isRunning, token)
	if err != nil {
		err = explainFailure(ctx, err)
	}
	cleanup, cancel := cleanupContext(ctx)
	defer cancel()
	if m.Service == nil || err != nil && !hasData {
		if stopErr := service.Stop(cleanup); stopErr != nil {
			return nil, errors.Join(err, stopErr)
		}
	}
	switch {
	case err != nil && hasData: // the node may have converted its data, so the old configuration may no longer work
		return nil, fmt.Errorf("%w\nthe node's data and its new configuration were kept; to finish the setup, run hawser cluster init again", err)
	case err != nil:
		return nil, errors.Join(err, j.undo())
	}
	result := m.result(c)
	result.JoinToken, result.Expires, result.Running = created.JoinToken, created.Token.Expires, result.Running || isRunning
	_ = os.Remove(filepath.Join(m.ConfigDir, unfinishedFile)) // if the file remains, another Init only prints another token
	return result, nil
}

// findUnfinished returns the configuration of a node that an earlier Init has started, if that Init
// did not print a token.
func (m *Machine) findUnfinished() (c config.Config, found bool) {
	if !exists(filepath.Join(m.ConfigDir, unfinishedFile)) {
		return c, false
	}
	c, err := m.load()
	return c, err == nil && c.Cluster.TLSDir != "" && membership.StoredID(c.Node.DataDir) != ""
}

func (m *Machine) startFirstNode(ctx context.Context, s Service, c config.Config, isRunning bool, token api.CreateToken) (*api.CreatedToken, error) {
	if !isRunning {
		if m.Service == nil {
			m.report("Running node %s briefly to create the join token.", c.Node.ID)
		} else {
			m.report("Starting node %s.", c.Node.ID)
		}
		if err := m.startNode(ctx, s, c); err != nil {
			return nil, err
		}
	}
	node, _, err := m.connectLocal(c)
	if err != nil {
		return nil, err
	}
	return node.CreateToken(ctx, token)
}

// prepareFirstNode writes the files. It reports whether the machine has the data of a node.
func (m *Machine) prepareFirstNode(j *journal) (c config.Config, hasData bool, err error) {
	if m, err = m.importNATSFiles(j); err != nil {
		return c, false, err
	}
	isNew := !exists(m.configFile())
	if isNew {
		if err = m.writeNewConfig(j); err == nil {
			m.reportCertificate()
		}
	} else if m.Site.isSet() {
		err = fmt.Errorf("%s already exists; omit --origin, --cert and --key, and set edge.origins, edge.tls_cert_file and edge.tls_key_file in that file", m.configFile())
	}
	if err == nil {
		err = cmp.Or(m.adoptSavedFiles(j), j.createConfig(unfinishedFile, nil))
	}
	if err != nil {
		return c, false, err
	}
	old, dataDir, err := m.loadSingleNode()
	if err != nil {
		return c, false, err
	}
	stored := membership.StoredID(dataDir)
	if stored == "" && !isNew {
		if err := cmp.Or(m.writeMissingSecrets(j), m.shareSavedFiles(j)); err != nil {
			return c, false, err
		}
		old, _ = m.load() // as in loadSingleNode
		old.Node.DataDir = dataDir
	}
	name := m.nodeName(old)
	if err := checkName(name); err != nil && name != stored {
		return c, false, err
	}
	if stored != "" && stored != name {
		return c, false, fmt.Errorf("%s contains the data of node %s, and a node cannot be renamed to %s; omit --name", dataDir, stored, name)
	}
	settings, err := m.firstNodeSettings(j, old, isNew, name, dataDir)
	if err != nil {
		return c, false, err
	}
	ca, err := m.chooseAuthority(authority.Dir(cmp.Or(m.Settings["cluster.tls_dir"], settings["cluster.tls_dir"])))
	if err == nil && stored == "" {
		err = j.trackDataDir(dataDir)
	}
	if err == nil {
		c, err = m.install(j, settings, ca)
	}
	if err != nil {
		return c, false, err
	}
	if stored != "" {
		m.report("Keeping the data in %s.", dataDir)
	}
	return c, stored != "", m.checkListeners(c, old, stored != "")
}

// chooseAuthority returns the CA that the operator has put into dir, or else a new CA.
func (m *Machine) chooseAuthority(dir authority.Dir) (peer.Pair, error) {
	ca, _, found, err := loadSavedAuthority(dir)
	switch {
	case err != nil:
		return ca, err
	case !found:
		return authority.New(time.Now())
	}
	m.report("Keeping the certificate authority in %s.", dir)
	return ca, nil
}

// loadSingleNode returns the configuration on disk and the absolute path of its data directory. It
// fails if the node already belongs to a cluster.
func (m *Machine) loadSingleNode() (c config.Config, dataDir string, err error) {
	if _, err := m.preview(nil); err != nil {
		return c, "", err
	}
	c, _ = m.load() // the configuration may become valid only with the cluster's settings; install validates it
	switch {
	case c.Cluster.TLSDir != "":
		return c, "", fmt.Errorf("%s sets cluster.tls_dir; remove that key, because hawser cluster init sets it in node.env", m.configFile())
	case c.Cluster.TLSCertFile != "" || len(c.Cluster.Join) > 0 || len(c.NATS.Routes) > 0:
		return c, "", fmt.Errorf("%s already configures a cluster manually, with cluster.tls_cert_file, cluster.join or nats.routes; add further nodes in the same way", m.configFile())
	case c.Admin.TLSCertFile != "":
		return c, "", fmt.Errorf("%s sets admin.tls_cert_file, but the admin port must present the node's certificate to joining machines; remove admin.tls_cert_file and admin.tls_key_file", m.configFile())
	}
	dataDir = cmp.Or(m.Settings["node.data_dir"], c.Node.DataDir)
	if !filepath.IsAbs(dataDir) {
		// The unit's working directory is the data directory. Other nodes usually start beside their file.
		inUnit, beside := filepath.Join(m.DataDir, dataDir), filepath.Join(m.ConfigDir, dataDir)
		switch {
		case membership.StoredID(beside) != "":
			dataDir = beside
		case membership.StoredID(inUnit) != "" || dataDir != config.Default().Node.DataDir:
			dataDir = inUnit
		default:
			dataDir = m.DataDir
		}
	}
	c.Node.DataDir = dataDir
	return c, dataDir, nil
}

// firstNodeSettings returns the entries of node.env. c is the configuration so far, and isNew is
// true if it comes from the template.
func (m *Machine) firstNodeSettings(j *journal, c config.Config, isNew bool, name, dataDir string) (map[string]string, error) {
	address := m.Address
	if address == "" {
		all, err := localAddresses()
		if err == nil {
			address, err = chooseAddress(all)
		}
		if err != nil {
			return nil, err
		}
	}
	m.report("Setting up node %s at %s.", name, address)
	planned, err := m.preview(m.Settings)
	if err != nil {
		return nil, err
	}
	settings := machineSettings(planned, name, address, dataDir)
	if isNew {
		if planned.NATS.URL == "" { // backends can connect from other machines, with TLS and the password
			settings["nats.listen"] = net.JoinHostPort(hostOf(settings["cluster.listen"]), portOf(planned.NATS.Listen))
		}
		return settings, nil
	}
	m.report("Keeping %s. The cluster's settings are added to node.env, and the admin port requires HTTPS and a token.", m.configFile())
	if err := m.provideAdminToken(j, c.Admin.Tokens, settings); err != nil {
		return nil, err
	}
	return settings, addClusterSettings(j, c, planned.NATS, settings)
}

// addClusterSettings adds what the configuration of a single node lacks for a cluster. Backends can
// still connect to NATS in the same way as before.
func addClusterSettings(j *journal, c config.Config, planned config.NATS, settings map[string]string) error {
	if planned.URL == "" && c.NATS.TLS != config.NATSTLSRequired {
		settings["nats.tls"] = config.NATSTLSRequired
		if !config.IsLocal(c.NATS.Listen) {
			settings["nats.plaintext_clients"] = "true"
		}
	}
	if c.Auth.ResumeSecret != "" {
		return nil
	}
	settings["auth.resume_secret_file"] = resumeSecretFile
	// With the secret that the node has generated, its clients keep their sessions.
	secret, err := resumesecret.Read(c.Node.DataDir)
	if err == nil && !exists(filepath.Join(j.dir, resumeSecretFile)) {
		return j.createConfig(resumeSecretFile, []byte(secret))
	}
	return writeSecret(j, resumeSecretFile)
}

// checkListeners verifies that the node's ports are free. If the service may be running with the old
// configuration, its ports are exempt, because the restart frees them.
func (m *Machine) checkListeners(c, old config.Config, hasData bool) error {
	addresses := c.ListenAddresses()
	if hasData && m.Service != nil {
		for _, used := range old.ListenAddresses() {
			maps.DeleteFunc(addresses, func(_, address string) bool { return portOf(address) == portOf(used) })
		}
	}
	_, closeAll, err := listenAll(addresses)
	if err != nil && hasData && m.Service == nil {
		return fmt.Errorf("%w\nif the node is still running, stop it first", err)
	}
	if err == nil {
		closeAll()
	}
	return err
}
