package config

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"reflect"
	"slices"
	"strings"
	"sync"

	"hawser/cluster/feed"
	"hawser/cluster/membership"
	"hawser/cluster/ring"
	"hawser/cluster/settings"
)

// Source states where a node takes the values of the stored keys from.
type Source int

// Values of Source.
const (
	FromFiles   Source = iota // the node's own file, environment and flags
	FromCluster               // a version that "hawser config apply" has stored
	Awaited                   // the node has only the defaults, and serves nobody until it receives the stored settings
)

// storedKeys returns the stored keys without the _file keys of secrets. The caller must not modify them.
var storedKeys = sync.OnceValue(func() []Key {
	return slices.DeleteFunc(Keys(Default()), func(k Key) bool { return k.file || !k.IsStored() })
})

func isStoredKey(path string) bool {
	return slices.ContainsFunc(storedKeys(), func(k Key) bool { return k.Path == path })
}

// WithSharedOf returns a copy of c in which the stored keys, their source and their version are those of "other".
func (c Config) WithSharedOf(other Config) Config {
	to, from := reflect.ValueOf(&c).Elem(), reflect.ValueOf(other)
	for _, k := range storedKeys() {
		to.FieldByIndex(k.index).Set(from.FieldByIndex(k.index))
	}
	c.Version, c.Source, c.Files, c.Revoked = other.Version, other.Source, other.Files, other.Revoked
	return c
}

// WithVersion returns a copy of c with a version of the settings. If that version leaves the settings
// to the files, only the number and the revoked credentials change.
func (c Config) WithVersion(h settings.History, v settings.Version) (Config, error) {
	if v.IsStored {
		d, err := h.Open(v)
		if err != nil {
			return c, err
		}
		if c, err = c.WithDocument(d); err != nil {
			return c, err
		}
		if err := c.checkStoredSecrets(); err != nil {
			return c, err
		}
	}
	c.Version, c.Revoked = v.Number, v.Revoked
	return c, nil
}

// errDamagedCopy marks a saved copy that the node can replace with the cluster's.
var errDamagedCopy = errors.New("the saved copy of the stored settings is damaged")

// WithSaved returns a copy of c with the newest version that the node has saved in its data directory,
// if there is one and the current user may read it.
func (c Config) WithSaved() (Config, error) {
	c, _, err := c.readSaved()
	return c, err
}

// readSaved implements WithSaved, and also returns the saved versions.
func (c Config) readSaved() (_ Config, h settings.History, err error) {
	saved, err := feed.ReadSaved(c.Node.DataDir, ring.Settings)
	if errors.As(err, new(*fs.PathError)) {
		return c, h, nil // the node reports an unusable data directory itself
	}
	if err == nil {
		h, err = settings.Read(saved.GetTenants())
	}
	if err != nil {
		return c, h, fmt.Errorf("%w: %w", errDamagedCopy, err)
	}
	stored, err := c.WithVersion(h, h.Current())
	if err != nil {
		return c, h, fmt.Errorf("this release cannot use version %d of the stored settings: %w",
			h.Current().Number, err)
	}
	return stored, h, nil
}

// applyShared sets the stored keys of a configuration that has all other keys.
func (l *loader) applyShared(base Config) Config {
	c, h, err := base.readSaved()
	isSet := func(k Key) bool { return l.settings[k.Path].value != nil }
	switch {
	case errors.Is(err, errDamagedCopy):
		l.warn(err.Error() + "; the node will fetch the settings from its cluster")
		c.Source = Awaited
	case errors.Is(err, errPlaceholder): // the node must start, because only a running cluster can change them
		l.warn(err.Error() + "; until then, the node refuses all clients")
		c.Source = Awaited
	case err != nil:
		l.fail(origin{}, "%w", err)
	case c.Source == FromCluster:
		c.Ignored, c.Overridden = l.findIgnored(base, c, h)
	case c.hasCluster() && !slices.ContainsFunc(storedKeys(), isSet):
		c.Source = Awaited
	default:
		return l.apply(c, storedKeys())
	}
	// Errors must not point to these lines.
	maps.DeleteFunc(l.settings, func(path string, _ setting) bool { return isStoredKey(path) })
	return c
}

// hasCluster reports whether the node joins an existing cluster or has been a member of one.
func (c Config) hasCluster() bool {
	if membership.StoredID(c.Node.DataDir) != "" {
		return len(c.Cluster.Join) > 0 || c.Cluster.TLSCertFile != ""
	}
	return len(c.Cluster.Join) > 0 && c.Cluster.BootstrapExpect <= 1
}

// findIgnored returns the values of Config.Ignored and Config.Overridden. Because the node does not use
// its own values of these keys, their errors are only warnings.
func (l *loader) findIgnored(base, stored Config, h settings.History) (keys, overridden []string) {
	trial := *l
	trial.problems, trial.missing, trial.found = nil, nil, map[string][]string{}
	own := trial.apply(base, storedKeys())
	trial.problems = append(trial.problems, trial.missing...)
	if len(trial.problems) > 0 {
		l.warn("the node uses the stored settings, so it ignores these errors: " +
			strings.ReplaceAll(trial.err().Error(), "\n", "; "))
	}
	ours, theirs := reflect.ValueOf(own.effective()), reflect.ValueOf(stored.effective())
	for _, k := range storedKeys() {
		isSet := l.settings[k.Path].value != nil || l.settings[k.Path+fileSuffix].value != nil
		if isSet && encodeValue(ours.FieldByIndex(k.index)) != encodeValue(theirs.FieldByIndex(k.index)) {
			keys = append(keys, k.Path)
		}
	}
	if len(keys) > 0 {
		l.warn(fmt.Sprintf("the node uses version %d of the stored settings, and ignores its own values of %s; "+
			"remove these keys from its configuration, or store them with hawser config apply",
			stored.Version, strings.Join(keys, ", ")))
	}
	stored.Ignored = keys
	return keys, trial.findOverridden(own, stored, h)
}
