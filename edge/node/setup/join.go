package setup

import (
	"cmp"
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin/api"
	"hawser/cluster/authority"
	"hawser/cluster/membership"
	"hawser/cluster/peer"
	"hawser/edge/node/config"
	"hawser/proto/textfile"
)

// Invitation holds the arguments of "hawser cluster join".
type Invitation struct {
	URL   string // the admin URL of any node, from ParseURL
	Token authority.Token
	// AnyVersion allows this machine to run a version that no node of the cluster runs.
	AnyVersion bool
}

const (
	joinTokenFile = "secrets/join.token"
	// maxClockOffset is the offset at which a running node reports that its clock is wrong.
	maxClockOffset = 5 * time.Second
	// maxSeeds is the number of members in cluster.join.
	maxSeeds = 3
)

// ParseURL returns the admin URL for a command-line argument, in which the scheme and the port are
// optional.
func ParseURL(text string) (string, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err == nil && u.Scheme == "http" {
		return "", errors.New("the URL must start with https://, because the cluster sends its secrets to this machine")
	}
	if err != nil || u.Scheme != "https" || !isHost(u.Hostname()) || strings.Trim(u.Path, "/") != "" || u.User != nil || u.RawQuery != "" {
		// The argument is not quoted, because it may be the token.
		return "", errors.New("the first argument must be the admin URL of a node, such as https://10.0.0.1:8090")
	}
	return "https://" + net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), portOf(config.Default().Admin.Listen))), nil
}

// joining holds the state of one Join call.
type joining struct {
	*Machine
	Invitation
	cluster connection // to Invitation.URL, without an admin token

	former      *formerNode     // set by prepare; nil if the machine is blank
	clusterTime time.Time       // set by contact
	enrollment  *api.Enrollment // set by enroll
	cfg         config.Config   // set by writeFiles
}

// Join makes the machine a node of an existing cluster. If it fails, it undoes its changes to the
// machine and to the cluster, or its error says what remains. A node that was removed from the
// cluster joins again with its name, its data and its node.env.
func Join(ctx context.Context, m *Machine, in Invitation) (*Result, error) {
	if err := checkAddress(m.Address); err != nil {
		return nil, err
	}
	cluster, err := connect(in.Token.Pin, "", in.URL)
	if err != nil {
		return nil, err
	}
	j, err := m.openJournal()
	if err != nil {
		return nil, err
	}
	defer j.close()
	run := &joining{Machine: m, Invitation: in, cluster: cluster}
	if err = run.prepare(ctx, j); err == nil {
		err = cmp.Or(context.Cause(ctx), j.commit())
	}
	if err != nil {
		return nil, j.abandon(explainFailure(ctx, err))
	}
	if m.Service != nil {
		m.report("Starting node %s.", run.cfg.Node.ID)
		if err := m.startNode(ctx, m.Service, run.cfg); err != nil {
			return nil, errors.Join(explainFailure(ctx, err), run.withdraw(ctx, j))
		}
	}
	return m.result(run.cfg), nil
}

// prepare makes all checks and writes the files. It changes nothing in the cluster.
func (r *joining) prepare(ctx context.Context, j *journal) (err error) {
	if r.former, err = r.findFormerNode(); err != nil {
		return err
	}
	before, ownAddress := config.Default(), ""
	before.Node.DataDir = r.DataDir
	if r.former != nil && r.former.keeps {
		before = r.former.cfg
		ownAddress = hostOf(before.Cluster.Advertise) // a host name or a NAT address cannot be detected
	}
	name := r.nodeName(before)
	if err := checkName(name); err != nil {
		return err
	}
	source, err := r.contact(ctx)
	if err == nil && r.former != nil && r.former.hasData {
		if host := hostOf(before.Cluster.Listen); ownAddress == "" && isOwnAddress(host) {
			ownAddress = host
		}
		err = r.checkRemoved(ctx)
	}
	if err != nil {
		return err
	}
	address := cmp.Or(r.Address, ownAddress, source)
	if err := r.enroll(ctx, name); err != nil {
		return err
	}
	r.report("Setting up node %s at %s.", name, address)
	if err := r.writeFiles(j, name, address, cmp.Or(r.Settings["node.data_dir"], before.Node.DataDir)); err != nil {
		return err
	}
	if err := r.checkOwnAddress(address); err != nil {
		return err
	}
	if err := r.checkExternalNATS(ctx, r.cfg); err != nil {
		return err
	}
	return errors.Join(checkOutbound(ctx, r.enrollment.Members), r.explainRefusal(checkInbound(ctx, r.cluster.Client, r.Token.Secret, r.cfg)))
}

// contact authenticates the cluster and compares the clocks, without sending the token. It returns
// this machine's address on the route to the cluster.
func (r *joining) contact(ctx context.Context) (source string, err error) {
	var sent time.Time
	response, err := r.cluster.get(httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(c httptrace.GotConnInfo) {
		source, sent = hostOf(c.Conn.LocalAddr().String()), time.Now()
	}}), r.URL+"/livez")
	if err != nil {
		return "", r.explainContact(err)
	}
	response.Body.Close()
	if r.clusterTime, err = http.ParseTime(response.Header.Get("Date")); err != nil {
		return "", fmt.Errorf("the response from %s has no valid Date header", r.URL)
	}
	return source, checkClock(sent, time.Now(), r.clusterTime)
}

// checkClock compares the clocks. The cluster's time is from the interval between sent and received,
// and it has been rounded down to a second.
func checkClock(sent, received, cluster time.Time) error {
	offset, direction := sent.Sub(cluster.Add(time.Second)), "ahead of"
	if offset < 0 {
		offset, direction = cluster.Sub(received), "behind"
	}
	if offset <= maxClockOffset {
		return nil
	}
	return fmt.Errorf("this machine's clock is %s %s the cluster's clock (%s here, %s there); synchronize the clocks, for example with chrony",
		textfile.Duration(offset.Round(time.Second)), direction, received.UTC().Format(time.RFC3339), cluster.UTC().Format(time.RFC3339))
}

func (r *joining) explainContact(err error) error {
	var dial *net.OpError
	switch {
	case errors.Is(err, authority.ErrWrongAuthority):
		return fmt.Errorf("the server at %s has a different certificate authority than the token names, so the token was not sent; "+
			"check that the URL and the token belong to the same cluster, and that no proxy intercepts the connection", r.URL)
	case errors.Is(err, http.ErrSchemeMismatch) || errors.As(err, new(tls.RecordHeaderError)):
		return fmt.Errorf("the server at %s does not use TLS; specify the admin port (8090) of a node that was set up with hawser cluster init or hawser cluster join", r.URL)
	case errors.As(err, &dial) && dial.Op == "dial":
		return fmt.Errorf("this machine cannot reach %s: %s", r.URL, explainDial(hostPort(r.URL), dial))
	}
	return fmt.Errorf("the server at %s does not respond like the admin port (8090) of a node: %w", r.URL, errors.Unwrap(err))
}

func (r *joining) enroll(ctx context.Context, name string) (err error) {
	request := api.Enroll{Token: r.Token.Secret, Node: name, Program: r.Version}
	if r.AnyVersion {
		request.Program = ""
	}
	r.enrollment, err = r.cluster.Enroll(ctx, request)
	return r.explainRefusal(err)
}

// explainRefusal rewords an error from the cluster. The cluster forgets tokens that are no longer
// valid, so only the token itself can tell whether it has expired.
func (r *joining) explainRefusal(err error) error {
	var refused *api.Error
	switch {
	case !errors.As(err, &refused):
		return err
	case refused.Reason == api.ReasonUnauthorized && !r.clusterTime.Before(r.Token.Expires):
		return fmt.Errorf("the token expired at %s; run hawser token join on a node to get a new one", r.Token.Expires.UTC().Format(time.RFC3339))
	case refused.Reason == api.ReasonUnauthorized:
		return errors.New("the token has already been used, or it was revoked; run hawser token join on a node to get a new one")
	case refused.Reason == api.ReasonNotFound:
		return fmt.Errorf("the cluster runs an older version than this machine (%s) and does not support hawser cluster join; upgrade the cluster first", r.Version)
	}
	return errors.New(refused.Message)
}

// writeFiles installs the cluster's configuration, together with this machine's settings.
func (r *joining) writeFiles(j *journal, name, address, dataDir string) error {
	e := r.enrollment
	for _, f := range e.Files {
		text, err := base64.StdEncoding.DecodeString(f.Base64)
		if err != nil || !filepath.IsLocal(f.Path) {
			return fmt.Errorf("the cluster sent an invalid file %q", f.Path)
		}
		if err := r.writeShared(j, f.Path, text); err != nil {
			return err
		}
	}
	if err := cmp.Or(r.writeShared(j, "hawser.yml", []byte(e.Config)), j.replaceConfig(filepath.Join(j.dir, joinTokenFile), []byte(r.Token.Secret+"\n"))); err != nil {
		return err
	}
	settings := map[string]string{}
	maps.Copy(settings, e.Settings)
	if err := r.adoptFormerFiles(j, settings); err != nil {
		return err
	}
	maps.Copy(settings, r.Settings)
	planned, err := r.preview(settings)
	if err != nil {
		return fmt.Errorf("the cluster's configuration is not valid for hawser version %s:\n%w", r.Version, err)
	}
	maps.Copy(settings, machineSettings(planned, name, address, dataDir))
	settings["cluster.join"], settings["cluster.join_token_file"] = strings.Join(r.seeds(maxSeeds), ","), joinTokenFile
	if !e.Voter {
		settings["cluster.voter"] = "false"
	}
	if membership.StoredID(dataDir) == "" {
		err = j.trackDataDir(dataDir)
	} else if r.former == nil || !r.former.hasData {
		err = errHasData(dataDir)
	}
	if err != nil {
		return err
	}
	r.cfg, err = r.install(j, settings, peer.Pair{Cert: []byte(e.CACert), Key: []byte(e.CAKey)})
	return err
}

// seeds returns the admin URLs of up to limit running members. Unlike Invitation.URL, these URLs
// always match the members' certificates.
func (r *joining) seeds(limit int) (urls []string) {
	for _, member := range r.enrollment.Members {
		if member.Up && len(urls) < limit {
			urls = append(urls, member.AdminURL)
		}
	}
	return urls
}

// checkOwnAddress rejects an address that the members cannot use for this machine.
func (r *joining) checkOwnAddress(address string) error {
	own := clusterPorts(r.cfg)
	for _, member := range r.enrollment.Members {
		for _, port := range portsOf(member) {
			if slices.Contains(own, port) {
				return fmt.Errorf("node %s already has the address %s; specify this machine's address with --address. If this machine replaces that node, first run hawser node remove %[1]s", member.ID, port.address)
			}
		}
		if config.IsLocal(member.PeerAddr) != config.IsLocal(net.JoinHostPort(address, "0")) {
			return fmt.Errorf("node %s has the address %s, and this machine has %s; either all nodes or none must use loopback addresses, so correct --address", member.ID, hostOf(member.PeerAddr), address)
		}
	}
	return nil
}
