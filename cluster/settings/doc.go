// Package settings defines how the versions of a cluster's shared settings are stored in
// [ring.Settings]. It does not interpret the settings, performs no I/O and starts no goroutines.
//
// # Records
//
//	version/NUMBER    a [Version] as JSON; NUMBER has 20 digits
//	file/SHA256/PART  up to 1 MiB of a gzip stream; PART has 4 digits
//
// Versions share the files that they have in common. A file can be larger than a Raft entry, so a
// change stores the parts of new files first. Its last command adds the version, and is the only
// one that affects the nodes. The next change removes the parts that an interrupted change has left.
package settings
