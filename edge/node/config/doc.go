// Package config defines, loads and validates the configuration of a node.
//
// [Config] contains a struct for each section of the YAML file and a field for each key.
// The comment on a field is the user documentation of its key. The configuration reference,
// the annotated default file and the flag help are all generated from these comments. [Key]
// provides the description of one key to those generators.
//
// [Load] merges the configuration sources. In order of decreasing precedence, they are
// flags, environment variables, node.env, the YAML file and the defaults. [Config.Validate]
// reports invalid values, and [Config.Warnings] reports valid values that are probably
// mistakes. [Config.Resolve] fills in the values that depend on the machine. Keys that are
// marked as live can be reloaded with SIGHUP.
//
// Every key is either cluster-wide or per node (see [Key.IsClusterWide]). [Config.Digests]
// summarizes the cluster-wide keys, so that nodes can be compared without revealing secrets.
//
// A cluster can store most cluster-wide keys (see [Key.IsStored]). [Config.Document] and
// [Config.WithDocument] convert to and from the stored form, and Load prefers the node's saved copy
// of the stored settings to all other sources.
//
// The package reads files, but it does not open sockets or start goroutines. Package node
// passes the settings to the node's components.
package config
