package config

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"hawser/proto/textfile"
)

// Paths of the files that "hawser cluster init" and "hawser cluster join" write.
const (
	// SystemFile is the configuration file that hawser.service uses.
	SystemFile = "/etc/hawser/hawser.yml"
	// AdminTokenFile holds an admin token, and APIKeyFile holds a key for the application API.
	// The node does not use them. Both paths are relative to the configuration directory.
	AdminTokenFile = "secrets/admin.token"
	APIKeyFile     = "secrets/api.key"
)

// maxSharedBytes limits the total size of the files that are sent to a new node.
const maxSharedBytes = 8 << 20

// machineKeys are the keys that describe one machine, so a new node does not inherit them.
var machineKeys = []string{"node.id", "node.data_dir", "node.release", "node.supervised", "cluster.listen", "cluster.advertise",
	"cluster.admin_url", "cluster.public_url", "cluster.zone", "cluster.pool", "cluster.weight", "cluster.voter", "cluster.bootstrap_expect",
	"cluster.join", "cluster.join_token", "cluster.join_token_file", "cluster.tls_dir", "admin.listen", "nats.cluster_listen", "nats.routes",
	"nats.accept_fresh_store", "region.advertise"}

// IsMachineKey reports whether the key with the given Key.Path describes one machine.
func IsMachineKey(path string) bool { return slices.Contains(machineKeys, path) }

// Shared is the part of a node's configuration that a new node starts with.
type Shared struct {
	File     string            // text of the configuration file
	Settings map[string]string // settings from the environment file, by Key.Path
	Files    map[string][]byte // files in the configuration directory that are needed, by relative path
}

// Share reads the sources again and returns the configuration for a new node. It omits files
// outside the configuration directory, because other software manages them. It also omits the
// environment and the flags, because they describe how one process was started.
func Share(s Sources) (*Shared, error) {
	if s.File == "" {
		return nil, errors.New("the node was started without a configuration file")
	}
	s.Environ, s.Flags = []string{envFileMark}, nil // with the mark, an unreadable environment file is an error
	l, c, err := load(s)
	if err != nil {
		// The details can quote settings, and the node's operator can get them locally.
		return nil, fmt.Errorf("the configuration files are invalid, or incomplete without the environment and the flags of the process; run hawser config check %s on that node", s.File)
	}
	shared := &Shared{Settings: map[string]string{}, Files: map[string][]byte{}}
	if shared.File, err = textfile.Read(s.File); err != nil {
		return nil, err
	}
	if c.Source != FromFiles { // the files may contain revoked secrets, and the new node receives the stored settings
		if shared.File, err = withoutStoredKeys(shared.File); err != nil {
			return nil, err
		}
	}
	for key, value := range l.settings {
		if value.layer > layerFile && !IsMachineKey(key) {
			shared.Settings[value.key.Path] = value.value.Value
		}
	}
	dir := absolutePath(filepath.Dir(s.File))
	paths := []string{filepath.Join(dir, AdminTokenFile), filepath.Join(dir, APIKeyFile)}
	for key, found := range l.found {
		if !IsMachineKey(key) {
			paths = append(paths, found...)
		}
	}
	return shared, shared.addFiles(dir, paths)
}

// withoutStoredKeys removes the stored keys from the text of a valid configuration file.
func withoutStoredKeys(text string) (string, error) {
	root, _, err := parseYAML(text)
	if err != nil || root == nil {
		return text, err
	}
	return formatYAML(pruneStoredKeys(root, ""))
}

// pruneStoredKeys returns a copy of a node without the stored keys. It expands aliases, because
// their anchors may be removed.
func pruneStoredKeys(n *yaml.Node, prefix string) *yaml.Node {
	kept := *deref(n)
	content := kept.Content
	if kept.Anchor, kept.Content = "", nil; kept.Kind != yaml.MappingNode {
		kept.Content = mapItems(content, func(item *yaml.Node) *yaml.Node { return pruneStoredKeys(item, prefix) })
		return &kept
	}
	for pair := range slices.Chunk(content, 2) {
		path := prefix + pair[0].Value
		if isStoredKey(path) || isStoredKey(strings.TrimSuffix(path, fileSuffix)) {
			continue
		}
		if value := pruneStoredKeys(pair[1], path+"."); value.Kind != yaml.MappingNode || len(value.Content) > 0 {
			kept.Content = append(kept.Content, pair[0], value)
		}
	}
	return &kept
}

// addFiles adds the files that exist below dir.
func (s *Shared) addFiles(dir string, paths []string) error {
	total := int64(0)
	for _, path := range paths {
		name, err := filepath.Rel(dir, absolutePath(path))
		if err != nil || !filepath.IsLocal(name) || s.Files[name] != nil {
			continue
		}
		info, err := os.Stat(path)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		if total += info.Size(); total > maxSharedBytes {
			return fmt.Errorf("the files that the configuration refers to exceed %s", Size(maxSharedBytes))
		}
		if s.Files[name], err = os.ReadFile(path); err != nil {
			return err
		}
	}
	return nil
}

// FormatEnvFile returns the lines of an environment file that apply the given settings, which are
// indexed by Key.Path.
func FormatEnvFile(settings map[string]string) string {
	var b strings.Builder
	for _, path := range slices.Sorted(maps.Keys(settings)) {
		value := settings[path]
		if strings.ContainsAny(value, " \t\r\n\"'\\`$") {
			value = `"` + strings.NewReplacer(`\`, `\\`, `"`, `\"`, "`", "\\`", `$`, `\$`).Replace(value) + `"`
		}
		fmt.Fprintf(&b, "%s=%s\n", envName(path), value)
	}
	return b.String()
}
