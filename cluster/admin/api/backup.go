package api

import "time"

// Backup describes the contents of a backup.
type Backup struct {
	// Format is the version of the file format.
	Format int `json:"format"`
	// Created is when the backup started.
	Created time.Time `json:"created"`
	// Cluster is the value of cluster.name in the cluster that was backed up.
	Cluster string `json:"cluster"`
	// Prefix is the value of nats.prefix in the cluster that was backed up.
	Prefix string `json:"prefix"`
	// Version is the hawser release that wrote the backup.
	Version string `json:"version"`
	// NATSVersion is the release of the NATS server that stored the streams.
	NATSVersion string `json:"nats_version"`
	// Nodes lists the IDs of the nodes whose settings the backup contains.
	Nodes []string `json:"nodes"`
	// Tenants is the number of registered tenants.
	Tenants int `json:"tenants"`
	// Blocks is the number of entries in the list of blocked users.
	Blocks int `json:"blocks"`
	// Revocations is the number of revoked subscriptions.
	Revocations int `json:"revocations"`
	// Kicks is the number of kicked sessions.
	Kicks int `json:"kicks"`
	// Webhooks is the number of webhooks whose delivery progress the backup contains.
	Webhooks int `json:"webhooks"`
	// Settings describes the shared settings. It is absent if the backup has none.
	Settings *BackupSettings `json:"settings,omitempty"`
	// Streams lists the JetStream streams.
	Streams []BackupStream `json:"streams"`
	// Warnings describes the data that the backup does not contain.
	Warnings []string `json:"warnings,omitempty"`
}

// BackupSettings describes the shared settings in a backup.
type BackupSettings struct {
	// Version is the number that the settings had in the cluster that was backed up.
	Version uint64 `json:"version"`
	// Stored is false if the settings come from the files of the leader.
	Stored bool `json:"stored"`
	// Secrets is true if the backup contains the node-wide secrets.
	Secrets bool `json:"secrets"`
}

// The choices for the shared settings in a restore.
const (
	RestoreSettings = "restore"
	KeepSettings    = "keep"
)

// BackupStream describes one stream in a backup.
type BackupStream struct {
	// Name is the name of the JetStream stream.
	Name string `json:"name"`
	// Kind is history, state or journal.
	Kind string `json:"kind"`
	// Messages is the number of messages that the stream held when its backup ended.
	Messages uint64 `json:"messages"`
	// Bytes is the storage that those messages used.
	Bytes uint64 `json:"bytes"`
	// FirstSeq is the sequence number of the oldest message.
	FirstSeq uint64 `json:"first_seq"`
	// LastSeq is the last sequence number that the stream had assigned.
	LastSeq uint64 `json:"last_seq"`
}

// Restored is the result of restoring a backup.
type Restored struct {
	// Backup describes the backup.
	Backup Backup `json:"backup"`
	// DryRun is true if the backup was only checked against the cluster.
	DryRun bool `json:"dry_run"`
	// Replaced describes the existing data that the restore replaced, or would replace.
	Replaced []string `json:"replaced"`
	// Differences lists the changes from the cluster's shared settings to those in the backup.
	Differences []SettingsDifference `json:"differences,omitempty"`
	// SettingsRestored is true if the restore stored the shared settings of the backup, or would store them.
	SettingsRestored bool `json:"settings_restored,omitempty"`
	// SettingsVersion is the version under which the restore stored those settings.
	SettingsVersion uint64 `json:"settings_version,omitempty"`
	// Unreplicated describes the restored streams whose data is not on all of their replicas yet. The
	// cluster keeps copying them. Until it has finished, the loss of a node can make them unavailable.
	Unreplicated []string `json:"unreplicated,omitempty"`
	// Warnings describes the parts of the backup that were not restored or are not in use.
	Warnings []string `json:"warnings"`
}
