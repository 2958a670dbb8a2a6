package backups

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
	"hawser/cluster/backup"
	"hawser/edge/node/component"
	"hawser/edge/node/config"
)

// backupSettings adapts the node's settings to the backup.Settings interface.
type backupSettings struct {
	admin.Settings
	env component.Env
}

func (s backupSettings) readCurrent() (d *api.SettingsDocument, c config.Config, err error) {
	if d, err = s.Export(api.ExportSettings{Secrets: true, Files: true}); err == nil {
		c, err = config.ParseShared(d.Text, nil)
	}
	return d, c, err
}

// Save implements backup.Settings.
func (s backupSettings) Save(withSecrets bool) (*backup.Configuration, error) {
	d, current, err := s.readCurrent()
	if err != nil {
		return nil, err
	}
	local, secrets := s.env.Config().LocalValues()
	saved := &backup.Configuration{Version: d.Version, IsStored: d.Stored, Files: d.Files, Local: local}
	if withSecrets {
		saved.HasSecrets, saved.Text, saved.LocalSecrets = true, d.Text, secrets
	} else if saved.Text, err = current.FormatShared(func(string) string { return config.Omitted }); err != nil {
		return nil, err
	}
	return saved, nil
}

// Compare implements backup.Settings.
func (s backupSettings) Compare(saved *backup.Configuration) (*backup.Comparison, error) {
	d, current, err := s.readCurrent()
	if err != nil {
		return nil, err
	}
	next, err := config.ParseShared(saved.Text, nil)
	if err != nil {
		return nil, err
	}
	c := &backup.Comparison{Version: d.Version, IsStored: d.Stored, Warnings: s.compareLocal(saved)}
	if !saved.HasSecrets {
		var unset []string
		unset, c.Missing = next.TakeSecrets(current)
		if len(unset) > 0 {
			c.Warnings = append(c.Warnings,
				"these secrets were set at the time of the backup, but neither the backup nor the cluster has them: "+
					strings.Join(unset, ", "))
		}
	}
	next.Auth.ResumeSecret = cmp.Or(next.Auth.ResumeSecret, current.Auth.ResumeSecret) // as in every change
	numbers := map[string]int{}
	for _, difference := range current.Differences(next, func(secret string) string {
		numbers[secret] = cmp.Or(numbers[secret], len(numbers)+1)
		return fmt.Sprint("redacted:", numbers[secret])
	}) {
		c.Differences = append(c.Differences, api.SettingsDifference(difference))
	}
	c.HasOutbox = next.Outbox.URL != ""
	c.Text, err = next.FormatShared(nil)
	return c, err
}

// compareLocal describes the differences in the keys that only the nodes' files can set.
func (s backupSettings) compareLocal(saved *backup.Configuration) (warnings []string) {
	values, secrets := s.env.Config().LocalValues()
	for _, key := range slices.Sorted(maps.Keys(values)) {
		if was, isSaved := saved.Local[key]; isSaved && was != values[key] {
			warnings = append(warnings, fmt.Sprintf("%s is %q on %s, but %.100q in the backup; "+
				"a restore cannot change it, so set it on each node if you need it",
				key, values[key], s.env.Node, was))
		}
	}
	for _, key := range slices.Sorted(maps.Keys(saved.LocalSecrets)) {
		if saved.LocalSecrets[key] != secrets[key] {
			warnings = append(warnings,
				fmt.Sprintf("%.64s on %s differs from the backup, and a restore cannot change it; "+
					"to use the old secret, extract the settings with hawser backup verify and set it "+
					"on each node",
					key, s.env.Node))
		}
	}
	return warnings
}
