package operate

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"hawser/cluster/admin/api"
	"hawser/cluster/backup"
	"hawser/edge/node/config"
)

// extractSettings writes the settings of a backup into a new directory.
func extractSettings(dir string, c *backup.Configuration) error {
	if c == nil {
		return errors.New("the backup does not contain the shared settings")
	}
	if err := saveSettings(dir, &api.SettingsDocument{Text: c.Text, Files: c.Files}); err != nil {
		return err
	}
	local := map[string]string{}
	for _, k := range config.Keys(config.Default()) { // the backup must not choose the names of files
		if value, found := c.Local[k.Path]; found && value != k.Default {
			local[k.Path] = value
		}
		if secret, found := c.LocalSecrets[k.Path]; found {
			if err := os.WriteFile(filepath.Join(dir, k.Path), []byte(secret+"\n"), 0o600); err != nil {
				return err
			}
		}
	}
	return os.WriteFile(filepath.Join(dir, "local.env"), []byte(config.FormatEnvFile(local)), 0o600)
}

func describeSavedSettings(s *api.BackupSettings) string {
	if s == nil {
		return "none; older releases neither save nor restore settings and node-wide secrets"
	}
	source := "from the leader's files"
	if s.Stored {
		source = fmt.Sprint("version ", s.Version)
	}
	if s.Secrets {
		return source + ", with the node-wide secrets"
	}
	return source + ", without the node-wide secrets; to include them, back up with --passphrase-file or --recipients-file"
}
