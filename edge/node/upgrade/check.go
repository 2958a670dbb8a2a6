package upgrade

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"

	"hawser/actors"
	"hawser/cluster/fabric/embedded"
	"hawser/cluster/feed"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	"hawser/cluster/tenants"
	"hawser/edge/node/backends"
	"hawser/edge/node/config"
	"hawser/edge/node/machine"
	"hawser/edge/observe/host"
	"hawser/edge/transport/handover"
)

// stateVersions holds the version of each part of the state that this binary writes and reads.
var stateVersions = map[string]int{"process": handover.Version, "actors": actors.HandoverVersion}

// upgradeCheckOf describes a running node to its new binary.
func upgradeCheckOf(cfg config.Config) handover.Request {
	return handover.Request{
		Versions:  stateVersions,
		Fixed:     cfg.FixedSettings(),
		Listening: slices.Sorted(maps.Values(cfg.ListenAddresses())),
	}
}

// Check returns nil if this binary, which has the given version, can take over from the running node
// with the given configuration. It runs in a child process of that node, so it must not change any
// files except the cache of compiled filters. It repeats the checks of the machine, because the
// new configuration may need other resources.
func Check(cfg config.Config, running handover.Request, version string) error {
	if !maps.Equal(running.Versions, stateVersions) {
		return fmt.Errorf("%w: the running release writes its state in format %v, but version %s reads format %v",
			handover.ErrUnsupported, running.Versions, version, stateVersions)
	}
	if err := checkStoredSecrets(cfg); err != nil {
		return err
	}
	if cfg.Source == config.Awaited {
		return errors.New(
			"neither the configuration nor the data directory has the shared settings, such as the auth section",
		)
	}
	if err := cfg.CheckFiles(); err != nil {
		return err
	}
	cfg = cfg.Resolve()
	// The error is not ErrUnsupported, because the node could not be restarted with this binary either.
	if err := membership.CheckStoredReleases(cfg.Node.DataDir); err != nil {
		return err
	}
	var changed []string
	for key, value := range cfg.FixedSettings() {
		if before, known := running.Fixed[key]; known && before != value {
			changed = append(changed, key)
		}
	}
	if len(changed) > 0 {
		slices.Sort(changed)
		return fmt.Errorf("%w: only a restart can change %s", handover.ErrUnsupported, strings.Join(changed, ", "))
	}
	if err := checkNewListeners(cfg, running.Listening); err != nil {
		return err
	}
	if err := checkMachine(cfg, 0); err != nil {
		return err
	}
	return backends.PrecompileFilters(cfg)
}

// checkStoredSecrets returns an error if the stored settings or a tenant have a placeholder as a secret.
// The new process would refuse the clients that the running node serves.
func checkStoredSecrets(cfg config.Config) error {
	if _, err := cfg.WithSaved(); err != nil && cfg.Source == config.Awaited {
		return err
	}
	saved, _ := feed.ReadSaved(cfg.Node.DataDir, ring.Tenants) // a cluster without tenants has no copy
	for _, record := range saved.GetTenants() {
		if err := tenants.FromRecord(record).CheckPlaceholders(); err != nil {
			return fmt.Errorf(`tenant %s: %w; replace the secret with "hawser tenant set"`, record.GetName(), err)
		}
	}
	return nil
}

// checkRollback returns an error unless this binary could start again with its current
// configuration. A rollback is the only remedy once the sockets have been released, so it must not
// depend on anything that has disappeared since the node was started.
func (up *Upgrader) checkRollback() error {
	cfg := up.env.Config()
	if err := checkMachine(cfg, host.LiveHeap()); err != nil { // the state is a copy of a part of the heap
		return err
	}
	if err := cfg.CheckFiles(); err != nil {
		return fmt.Errorf(
			"a rollback needs the files of the running configuration; keep them until the upgrade is done: %w", err)
	}
	audit, err := os.OpenFile(cfg.AuditFile(), os.O_WRONLY|os.O_APPEND|os.O_CREATE, 0o600)
	if err != nil {
		return fmt.Errorf("admin.audit_file: %w", err)
	}
	return audit.Close()
}

// checkMachine verifies the resources that any binary needs to take over with this configuration.
func checkMachine(cfg config.Config, stateBytes uint64) error {
	// A restart would not help with the first two, so their errors take precedence over ErrUnsupported.
	if err := checkDataDir(cfg.Node.DataDir, cfg.Node.ID); err != nil {
		return fmt.Errorf("node.data_dir: %w", err)
	}
	if err := checkReopenedAddresses(cfg); err != nil {
		return err
	}
	return handover.CheckResources(stateBytes)
}

// checkDataDir verifies that a node could start in the data directory, which requires writing to it.
func checkDataDir(dir, node string) error {
	if space, err := embedded.SpaceOf(dir); err == nil && space.Full(true) {
		return fmt.Errorf(
			"the disk has only %d of %d MiB free, so the node might not start again; free some space first",
			space.Free>>20, space.Total>>20)
	}
	for _, sub := range slices.Concat([]string{".", membership.RaftDir}, embedded.StoreDirs()) {
		err := probeWrite(filepath.Join(dir, sub))
		isMissingSubdirectory := sub != "." && errors.Is(err, fs.ErrNotExist)
		if err != nil && !isMissingSubdirectory {
			return fmt.Errorf("the node could not start again, because it cannot write: %w", err)
		}
	}
	return membership.CheckIdentity(dir, node)
}

// probeWrite writes and removes a file. This detects what the free space does not show, such as a
// read-only file system, a quota or a lack of inodes.
func probeWrite(dir string) error {
	file, err := os.CreateTemp(dir, ".upgrade-check-*")
	if err != nil {
		return err
	}
	_, err = file.Write(make([]byte, os.Getpagesize()))
	return errors.Join(err, file.Close(), os.Remove(file.Name()))
}

// checkReopenedAddresses verifies that the machine still has the addresses of the ports that are
// closed during an upgrade and opened again afterward.
func checkReopenedAddresses(cfg config.Config) error {
	keys := []string{"cluster.listen", "nats.listen", "nats.cluster_listen"}
	if cfg.Edge.HTTP3 == "on" {
		keys = append(keys, machine.KeyEdgeListen)
	}
	addresses := cfg.ListenAddresses()
	for _, key := range keys {
		name, _, err := net.SplitHostPort(addresses[key])
		if err != nil {
			continue // the port is not configured
		}
		l, err := net.Listen("tcp", net.JoinHostPort(name, "0"))
		if err != nil {
			return fmt.Errorf("%s: the node could not listen on %s again: %w", key, addresses[key], err)
		}
		_ = l.Close()
	}
	return nil
}

// checkNewListeners verifies that the node can listen on each address that it does not use yet.
func checkNewListeners(cfg config.Config, current []string) error {
	for key, address := range cfg.ListenAddresses() {
		if slices.Contains(current, address) {
			continue
		}
		l, err := net.Listen("tcp", address)
		if err == nil {
			_ = l.Close()
		} else if !errors.Is(err, syscall.EADDRINUSE) || !usesPortOf(current, address) {
			// A port that the node itself uses is no obstacle, because the node releases it first.
			return fmt.Errorf("%s: %w", key, err)
		}
	}
	return nil
}

// usesPortOf reports whether any of the addresses has the same port as the given address.
func usesPortOf(addresses []string, address string) bool {
	_, port, _ := net.SplitHostPort(address)
	return slices.ContainsFunc(addresses, func(a string) bool { return strings.HasSuffix(a, ":"+port) })
}
