package api

import "time"

// Settings describes the versions of the shared settings and their use by the nodes.
type Settings struct {
	// Version is the number of the current version, or 0 if the cluster has never stored settings.
	Version uint64 `json:"version"`
	// Stored is false if each node takes the settings from its own files.
	Stored bool `json:"stored"`
	// Versions lists the recent versions, newest first.
	Versions []SettingsVersion `json:"versions"`
	// Nodes lists all nodes, sorted by ID.
	Nodes []NodeSettings `json:"nodes"`
}

// SettingsVersion describes one change of the shared settings.
type SettingsVersion struct {
	// Version is the number of the version.
	Version uint64 `json:"version"`
	// Stored is false if this version has returned the cluster to its files.
	Stored bool `json:"stored"`
	// Author is the name of the admin token or certificate that made the change.
	Author string `json:"author"`
	// Time is when the change was made.
	Time time.Time `json:"time"`
	// Reason is the text that the author gave, or a description of the change.
	Reason string `json:"reason"`
	// Changed lists the configuration keys that differ from the previous version.
	Changed []string `json:"changed"`
}

// NodeSettings describes the shared settings of one node.
type NodeSettings struct {
	// Node is the ID of the node.
	Node string `json:"node"`
	// Version is the newest version that the node has applied. It is 0 if the node did not respond.
	Version uint64 `json:"version"`
	// Problem explains why the node does not use the current version, or did not respond.
	Problem string `json:"problem,omitempty"`
	// Ignored lists the keys for which the node's own files had another value than the stored settings when
	// the node last read them.
	Ignored []string `json:"ignored,omitempty"`
}

// ExportSettings is a request for the text of the shared settings.
type ExportSettings struct {
	// Version selects an earlier version. If it is 0, the response has the settings that the node uses.
	Version uint64 `json:"version,omitempty"`
	// Secrets requests the secrets instead of placeholders.
	Secrets bool `json:"secrets,omitempty"`
	// Files requests the filter modules and descriptor sets.
	Files bool `json:"files,omitempty"`
}

// SettingsDocument holds a version of the shared settings.
type SettingsDocument struct {
	// Version is the number of the version.
	Version uint64 `json:"version"`
	// Stored is false if the settings come from the files of the node that responded.
	Stored bool `json:"stored"`
	// Text has the keys that differ from their defaults, in the format of the configuration file.
	Text string `json:"text"`
	// Files holds the filter modules and descriptor sets, by the names that the text uses.
	Files map[string][]byte `json:"files,omitempty"`
}

// ChangeSettings is a request for a new version of the shared settings. Exactly one of the fields
// "text", "rollback" and "use_files" must be set.
type ChangeSettings struct {
	// Text has the complete shared settings, in the format of the configuration file. Secrets are
	// given as values or as the placeholders from an export, but not as paths.
	Text string `json:"text,omitempty"`
	// Files holds the filter modules and descriptor sets that the text names, unless the cluster already stores them.
	Files map[string][]byte `json:"files,omitempty"`
	// Rollback returns to the settings of the version in "to".
	Rollback bool `json:"rollback,omitempty"`
	// To is the version for a rollback. If it is 0, the version before the current one is used.
	To uint64 `json:"to,omitempty"`
	// UseFiles makes each node take the settings from its own files again.
	UseFiles bool `json:"use_files,omitempty"`
	// Revoke marks the credentials that the text removes as revoked, and closes the connections that may
	// depend on them. If the text is unchanged, it applies to the credentials that the last change removed.
	Revoke bool `json:"revoke,omitempty"`
	// IfVersion makes the request fail unless this is the current version. It is 0 before the first change.
	IfVersion *uint64 `json:"if_version,omitempty"`
	// Reason is recorded with the version.
	Reason string `json:"reason,omitempty"`
}

// SettingsOutcome is the result of a change to the shared settings.
type SettingsOutcome struct {
	// Outcome is "ok", or "unchanged" if the cluster already had these settings.
	Outcome string `json:"outcome"`
	// DryRun is true if nothing was changed because the request was a dry run.
	DryRun bool `json:"dry_run,omitempty"`
	// Version is the current version after the request.
	Version uint64 `json:"version"`
	// Differences lists the keys that change.
	Differences []SettingsDifference `json:"differences"`
	// Warnings describes settings that are valid but probably mistakes, and side effects of the change.
	Warnings []string `json:"warnings"`
	// Risks repeats the warnings that concern the loss of data or the return of a removed credential.
	Risks []string `json:"risks,omitempty"`
	// Revoked lists the keys whose removed credentials the change revokes.
	Revoked []string `json:"revoked,omitempty"`
	// Nodes lists the nodes that use the version. In a dry run, it lists the nodes that accept it.
	Nodes []string `json:"nodes"`
	// Away lists the nodes that are stopped or cut off. A stopped node fetches the settings before it serves clients.
	Away []string `json:"away"`
	// Pending lists the running nodes that did not confirm in time that the stored version is in effect.
	Pending []NodeSettings `json:"pending"`
}

// SettingsDifference describes the change of one key. Secrets are replaced by placeholders.
type SettingsDifference struct {
	// Key is the configuration key.
	Key string `json:"key"`
	// Removed has the old value, or the items that leave a list.
	Removed []string `json:"removed"`
	// Added has the new value, or the items that take their place.
	Added []string `json:"added"`
}
