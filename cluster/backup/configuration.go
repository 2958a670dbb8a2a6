package backup

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"hawser/cluster/admin"
	"hawser/cluster/admin/api"
)

// Configuration holds the settings in a backup. Its JSON form is part of the file format.
type Configuration struct {
	Version    uint64            `json:"version"`
	IsStored   bool              `json:"stored"`  // false if the settings come from the leader's files
	HasSecrets bool              `json:"secrets"` // if false, Text has placeholders and LocalSecrets is empty
	Text       string            `json:"text"`    // the shared settings, as in settings.Document
	Files      map[string][]byte `json:"files,omitempty"`
	// Local and LocalSecrets hold keys that a new cluster needs, but that only the nodes' own files can set.
	Local        map[string]string `json:"local,omitempty"`
	LocalSecrets map[string]string `json:"local_secrets,omitempty"`
}

// A Comparison describes how the settings in a backup differ from those of the cluster.
type Comparison struct {
	Version     uint64 // the cluster's current version
	IsStored    bool   // whether the cluster stores its settings
	Text        string // the shared settings that a restore would store
	HasOutbox   bool   // whether Text sets outbox.url
	Differences []api.SettingsDifference
	Missing     []string // the secrets that Text needs, but that neither the backup nor the cluster has
	Warnings    []string // the differences that a restore cannot remove
}

// Settings reads and changes the settings of the cluster.
type Settings interface {
	// Save returns the current settings.
	Save(withSecrets bool) (*Configuration, error)
	// Compare compares saved settings with the current ones.
	Compare(saved *Configuration) (*Comparison, error)
	// Change is admin.Settings.Change.
	Change(ctx context.Context, r admin.SettingsChange) (*api.SettingsOutcome, error)
}

// saveConfiguration adds the settings to c. Unless the secrets were requested, a failure does not
// prevent a backup of the data.
func (s *Service) saveConfiguration(c *contents, withSecrets bool) (err error) {
	if c.configuration, err = s.Settings.Save(withSecrets); err != nil && !withSecrets {
		c.Warnings = append(c.Warnings, fmt.Sprintf("the backup does not contain the shared settings: %v", err))
		return nil
	}
	return err
}

// planConfiguration compares the settings. If they are to be restored, it sets r.change and has every
// node validate them.
func (r *restore) planConfiguration(ctx context.Context) error {
	saved, isWanted := r.backup.configuration, r.request.Settings == api.RestoreSettings
	if saved == nil {
		if isWanted {
			return api.Errorf(api.ReasonConflict,
				`the backup does not contain the shared settings, so restore it without "settings"`)
		}
		return nil
	}
	mustChoose := saved.HasSecrets && r.request.Settings == ""
	c, err := r.Settings.Compare(saved)
	if err != nil {
		if isWanted || mustChoose {
			return api.Errorf(api.ReasonConflict,
				`cannot use the settings in the backup: %v; to restore only the data, set "settings" to "keep"`, err)
		}
		r.warn("cannot compare the settings in the backup with those of the cluster: %v", err)
		return nil
	}
	r.result.Differences, r.result.Warnings = c.Differences, append(r.result.Warnings, c.Warnings...)
	if isWanted && c.HasOutbox {
		r.warn("the restored settings include outbox.url; if this cluster replaces the outbox's owner, " +
			"run hawser outbox take-over, " +
			"and if it is only a copy, remove outbox.url")
	}
	const choices = `set "settings" to "restore" to use the settings and keys in the backup, ` +
		`or set "settings" to "keep" to restore only the data`
	isEitherStored := c.IsStored || saved.IsStored
	wantsStoredSettings := isWanted && isEitherStored
	switch {
	case len(c.Differences) == 0 && !wantsStoredSettings:
		return nil
	case mustChoose && !r.request.DryRun:
		return api.Errorf(api.ReasonConflict, `the backup has other values of %s, which "dry_run" shows; %s`,
			summarizeKeys(c.Differences), choices)
	case mustChoose:
		r.warn("this dry run assumes that you restore the settings; %s", choices)
	case !isWanted:
		r.warn("the cluster keeps its settings, although the backup has other values of %s; "+
			`to use those, set "settings" to "restore"`, summarizeKeys(c.Differences))
		return nil
	case len(c.Missing) > 0:
		return api.Errorf(api.ReasonConflict, "the backup has no secrets, and the cluster has no value for %s; "+
			"extract the settings with hawser backup verify, replace the placeholders, and run hawser config apply",
			summarize(c.Missing))
	}
	return r.planChange(ctx, c)
}

func (r *restore) planChange(ctx context.Context, c *Comparison) error {
	r.change = &api.ChangeSettings{
		Text:      c.Text,
		Files:     r.backup.configuration.Files,
		IfVersion: &c.Version,
		Reason:    "restored from the backup of " + r.backup.Created.Format(time.RFC3339),
	}
	outcome, err := r.Settings.Change(ctx, admin.SettingsChange{
		ChangeSettings: *r.change,
		Author:         r.request.Author,
		DryRun:         true,
	})
	if refused, ok := errors.AsType[*api.Error](err); ok && refused.Reason == api.ReasonInvalid {
		// The settings may depend on keys that only the nodes' files can set, such as region.name.
		reasons := slices.Concat([]string{refused.Message}, c.Warnings, []string{
			`to restore only the data, set "settings" to "keep"`,
		})
		return api.Errorf(api.ReasonInvalid, "%s", strings.Join(reasons, "; "))
	}
	if err != nil {
		return err
	}
	r.result.SettingsRestored, r.result.Warnings = true, append(r.result.Warnings, outcome.Warnings...)
	if !c.IsStored {
		r.warn("after the restore, the cluster stores its settings and ignores the shared settings and secrets in " +
			"the nodes' files; " +
			"start your next change from hawser config show")
	}
	if !r.backup.configuration.HasSecrets {
		r.warn("the backup has no node-wide secrets, so the cluster keeps its own secrets and API keys")
	} else if len(c.Differences) > 0 {
		r.warn("the keys in the backup replace those of the cluster, including keys that were removed " +
			`without "revoke" or in another cluster`)
	}
	return nil
}

// restoreConfiguration stores the settings, and waits until all running nodes use them.
func (r *restore) restoreConfiguration(ctx context.Context) error {
	outcome, err := r.Settings.Change(ctx, admin.SettingsChange{ChangeSettings: *r.change, Author: r.request.Author})
	if err != nil {
		return api.Errorf(api.ReasonUnavailable, "cannot restore the settings, so no data was restored: %v", err)
	}
	r.change, r.result.SettingsVersion = nil, outcome.Version
	var problems []string
	for _, n := range outcome.Pending {
		problems = append(problems, n.Node+": "+n.Problem)
	}
	if len(problems) > 0 {
		return r.refusal(fmt.Errorf("the settings are not in effect yet on %s", strings.Join(problems, "; ")))
	}
	return nil
}

func summarizeKeys(differences []api.SettingsDifference) string {
	var keys []string
	for _, d := range differences {
		keys = append(keys, d.Key)
	}
	return summarize(keys)
}
